"""The Textual screens of a class: the instructor's board, and the participants' restricted console.

Start with `participant.py`, which extends the console's app, or with `board.py`, a separate app for the instructor's
dashboard. A participant's console runs only the actions that its policy allows. The board changes nothing itself: it
sends each command to the server of the class.
"""
