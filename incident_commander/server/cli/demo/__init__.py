"""Holds the commands that run, record and replay demo incidents."""
