"""Builds what the Setup page shows."""
