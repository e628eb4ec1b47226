"""Reads what RDS knows about its databases: events, waits, top SQL, blocking sessions and storage."""

from .findings import RdsFindings

__all__ = ["RdsFindings"]
