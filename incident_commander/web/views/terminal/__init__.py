"""Builds the reports of the command line, and lays them out as text."""
