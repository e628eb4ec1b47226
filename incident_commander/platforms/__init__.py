"""Holds the platforms that Incident Commander can read and fix, with one folder for each."""
