"""Parses log lines into records, for live sources and case folders alike."""
