"""Decides who is notified about each incident, and when."""
