"""Runs the voters, and manages their quarantine and their injected faults."""
