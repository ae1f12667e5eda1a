"""Report the outages of a Patroni cluster and their causes, from the logs of its machines.

It needs Python 3.6 or later and nothing else, so this one file works on any server. It only reads.
"""
