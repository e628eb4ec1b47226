"""Finds an incident's runbooks by following the links in its alerts and by searching."""
