"""Reads the words that monitoring tools use for severity and status."""
