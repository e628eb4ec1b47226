"""Reads the routes file, and matches alerts to the people and channels in it."""
