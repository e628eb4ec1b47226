"""Computes what the Insights page shows."""
