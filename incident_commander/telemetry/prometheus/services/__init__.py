"""Discovers the services and their calls from the series on a Prometheus server."""
