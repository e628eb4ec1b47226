"""Finds observations in log lines, events and failed spans."""

from .readers import read_logs

__all__ = ["read_logs"]
