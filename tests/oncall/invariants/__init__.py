"""The parts of the state machine that `test_invariants.py` runs."""
