"""The Investigate tab of an incident, computed from the stored summary of its telemetry and from the address."""
