"""Measures for how long requests and background work hold the event loop that sends pages."""
