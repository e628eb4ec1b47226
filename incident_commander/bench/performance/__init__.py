"""Measures speed and the use of resources."""
