"""The screens and dialogs of the console, and the base classes of its apps."""
