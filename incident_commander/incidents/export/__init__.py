"""Exports a real incident as a case, with its secrets hidden."""
