"""Operates the product itself: its keys, workers, logs, traces, retention and backups."""
