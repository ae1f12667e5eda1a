"""Processes, programs and servers on the machine that runs the tests."""
