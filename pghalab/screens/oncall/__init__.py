"""The screens of a night on call. They are an app of their own, because the console would show the cause."""
