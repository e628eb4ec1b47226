"""The Investigate tab of an incident."""
