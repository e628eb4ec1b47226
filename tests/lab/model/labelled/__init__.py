"""Reads and scores the sets whose labels also say which actions would end each fault: `hard` and `cures`."""
