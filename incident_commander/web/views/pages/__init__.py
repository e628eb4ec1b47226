"""Loads the data for each page under /ops, based on the page's address."""
