"""Collects the telemetry of an incident from its environment."""
