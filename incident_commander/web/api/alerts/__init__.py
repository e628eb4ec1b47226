"""Receives alerts over HTTP."""
