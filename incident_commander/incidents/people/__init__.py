"""Handles people's input on incidents: notes, corrections, hints, silences, and orders to run an action."""
