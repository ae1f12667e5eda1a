"""The nights (`pghalab night`): their lab, phases, debrief and best results.

The player gets an alert and a shell, and repairs the cluster. Then the night's ending tests the repair, for example by
killing the leader. Start with `night.py` for the five steps of a night, and `phases.py`, which runs them and records
the state in a `NightAttempt`. Nights run in a lab of their own. A night whose ending or final count could not run is
never won, and only won nights are saved as results. The screens are in `screens/oncall/`; this package does not import
Textual.

An *attempt* is one play of a night. It begins with the *alert*, the message that reports the incident to the player. At
*bedtime*, the player stops working, or "goes to bed". The *ending* is the scripted failure that follows, and the
*count* measures the outage and the lost orders. The night is *won* if the shop can write at the end, and has lost no
confirmed order. The *debrief* is the final report, with the result and the timeline.
"""
