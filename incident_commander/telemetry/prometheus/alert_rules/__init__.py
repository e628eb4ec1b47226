"""Finds the rule that raised an alert, and reads the value that the rule monitors."""
