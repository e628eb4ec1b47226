"""Defines the interface that every platform implements."""


class Platform:
    """A kind of system that Incident Commander can read, diagnose and fix."""
