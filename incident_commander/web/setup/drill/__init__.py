"""Runs the drill with which Setup ends."""
