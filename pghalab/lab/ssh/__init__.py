"""SSH access to the nodes with asyncssh: commands, interactive shells, tunnels and keys.

Start with `node.py`, whose `SshNode` multiplexes all of these over the one reconnecting connection in `connection.py`.

Every connection goes to a published port on 127.0.0.1, logs in as root with the lab's key, and accepts only the pinned
host key. A *run* is one execution of a command. Closing an SSH channel does not stop it, so `remote_process.py` tags
each run's processes with an ID by which they can be killed.
"""
