"""Implements guided setup: the settings that admins save, the status and test of each step, and starter files."""
