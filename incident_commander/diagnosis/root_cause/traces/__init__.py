"""Compares the requests before and after the onset."""
