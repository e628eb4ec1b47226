"""Connects a cluster in the browser."""
