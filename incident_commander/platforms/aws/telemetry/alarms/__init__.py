"""Reads CloudWatch alarms: what they watch, and when they fire."""
