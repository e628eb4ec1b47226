"""Emulated AWS accounts with known faults. The modules import each other by their plain names, as `run.py` does."""
