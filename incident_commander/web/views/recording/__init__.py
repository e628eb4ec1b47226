"""Builds the views of a recording that /transparency shows, and creates and loads the recordings."""
