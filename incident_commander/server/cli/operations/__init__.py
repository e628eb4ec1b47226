"""Holds the commands that work with alerts, incidents, on-call and fixes."""
