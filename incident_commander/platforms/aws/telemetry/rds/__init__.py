"""Reads diagnostic data about RDS databases: events, waits, top SQL, blocking sessions and storage."""

from .findings import RdsFindings

__all__ = ["RdsFindings"]
