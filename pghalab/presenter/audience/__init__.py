"""The web page on which the audience follows a lesson in their browsers, and answers its questions.

Start with `feed.py`, which builds the content in the console and sends it over the lab's control socket. The other side
is a separate process, `pghalab serve`: `feed_client.py` receives the content, and `server.py` streams it to the
browsers. The console redacts secrets before it sends a step, and every URL begins with a secret code, which
`secret_code_server.py` checks. This package does not import Textual or Docker.

A *viewer* is a browser that has opened the page.
"""
