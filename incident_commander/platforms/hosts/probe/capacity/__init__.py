"""Finds the limits on capacity in the configuration files of services."""
