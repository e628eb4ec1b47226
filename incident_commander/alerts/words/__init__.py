"""Interprets the words that monitoring tools use for an alert's severity and status."""
