"""Converts an `Organisation` to routes and overrides."""
