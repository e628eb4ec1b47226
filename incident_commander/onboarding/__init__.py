"""Guided setup: the settings that admins save, the status and the test of each step, and the starter files."""
