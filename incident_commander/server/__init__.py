"""Starts and operates an installation: the commands, the wiring of services, maintenance and deployment."""
