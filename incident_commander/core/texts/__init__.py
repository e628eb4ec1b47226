"""Formats values, faults and error messages as text."""
