"""Holds the routes that read incidents and act on them."""
