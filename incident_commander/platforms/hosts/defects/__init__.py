"""Finds observations in what the probes on Linux hosts report."""

from .reading import read_hosts

__all__ = ["read_hosts"]
