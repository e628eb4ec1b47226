"""Finds observations in log lines, events and failed spans."""

from .reading import read_logs

__all__ = ["read_logs"]
