"""Nights on call: their lab, the play, the debrief and the best results. Their screens are in `screens/oncall`."""
