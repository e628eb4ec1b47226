"""Finds observations in what the probes on Linux hosts report."""

from .readers import read_hosts

__all__ = ["read_hosts"]
