"""The story: a narrated log of Patroni's decisions during a failure, and a sentence that explains the present state.

A *decision* is an action of one node's Patroni that its log reports, such as to promote or to step down. Start with
`narrator.py`. `log_reader.py` reads each node's Patroni log, and the narrator turns the lines into events, using the
patterns in `decisions.py`. `entries.py` selects the events to show, `situation.py` explains the present state, and
`drawing.py` lays both out.

Secrets are redacted from a log message before it becomes an event. A reason that pghalab concludes from the cluster's
state (`reasons.py`), and that Patroni did not log, is marked as inferred.
"""
