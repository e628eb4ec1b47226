"""Writes an incident's telemetry as the short lines that a language model reads."""
