"""Finds the service in which added latency or errors originate."""
