"""Spreads the read-only part of investigations over the workers of a PostgreSQL installation."""
