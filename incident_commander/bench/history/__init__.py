"""Builds a year of real-sized incidents, and measures what so much history costs."""
