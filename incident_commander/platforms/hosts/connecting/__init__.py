"""Connects a host that an admin enters in the browser."""
