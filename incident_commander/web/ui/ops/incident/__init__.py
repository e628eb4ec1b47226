"""Renders the page of one incident."""
