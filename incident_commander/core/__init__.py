"""Holds what all packages share: types, settings, ports, the database, access control, masking and utilities."""
