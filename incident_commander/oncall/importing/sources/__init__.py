"""Reads each on-call tool's API into an `Organisation`."""
