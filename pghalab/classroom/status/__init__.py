"""How a participant's console reports to the server of the class.

Start with `messages.py`, which describes the protocol on the lab's control socket. `reporter.py` runs in the console,
and `client.py` in the server. The server opens the connection, and sends the last status that it knows. A restarted
console thus keeps the request for help, the time in the step, and the failed and skipped steps.
"""
