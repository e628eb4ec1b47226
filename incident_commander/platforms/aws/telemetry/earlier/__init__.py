"""Remembers the earlier readings of AWS resources, across restarts and for all workers."""
