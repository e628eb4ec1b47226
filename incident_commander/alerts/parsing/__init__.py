"""Parses and validates the parts that the alerts of all senders have in common."""
