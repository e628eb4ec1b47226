"""Turns the simulated state into metrics, log lines and spans."""
