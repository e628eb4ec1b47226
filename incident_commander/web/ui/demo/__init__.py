"""The /demo page for executives. It simulates the cost of an incident with and without Incident Commander."""
