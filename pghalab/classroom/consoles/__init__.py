"""The participants' consoles, each a child process, and the browsers that show them.

Start with `console_process.py`. `browser_view.py` is one WebSocket connection to a console, and `console_pool.py` has
the console of each lab. A console outlives its browsers, and its output is read even without one, because a full pipe
would block it. Only the participant's browser can type, unless the participant allows one watcher to type too.
"""
