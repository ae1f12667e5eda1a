"""How a participant's console reports to the server of the class."""
