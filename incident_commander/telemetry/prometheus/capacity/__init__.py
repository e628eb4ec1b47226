"""Reads the history of the resources that have a limit or an expiry, for the scan for risks."""
