"""Finds log patterns that are new, rare or suddenly frequent, and reads audit lines."""
