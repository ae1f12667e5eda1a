"""Report the outages of a Patroni cluster and their causes, from the logs of its machines.

It needs Python 3.6 or later and nothing else, and is built into a single script that works on any server. It only reads
the logs.

Start with `build_report` in `command.py`. It turns log lines into events, aligns their clocks, finds the outages, and
looks for the cause of each. The "store" is Patroni's DCS, such as etcd. Each module may use only the modules before it
in the script, and no two modules may define the same name.
"""
