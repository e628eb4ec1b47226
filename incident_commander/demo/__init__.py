"""Runs the demo and the practice incidents in a simulated company."""
