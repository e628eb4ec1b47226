"""Finds, loads and calls plugins. This package is internal: plugin authors import `incident_commander.plugins`."""
