"""Loads the data of each tab of an incident's page."""
