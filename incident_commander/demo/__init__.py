"""Runs the demo: incidents in a simulated company."""
