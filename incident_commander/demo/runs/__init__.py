"""Runs and scores demo incidents, in which the real response process handles a simulated company's outage.

This package also starts the demo, and slows it down so that a person can follow it.
"""
