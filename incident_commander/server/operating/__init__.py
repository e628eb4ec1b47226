"""Manages the installation itself: its keys, workers, logs, traces, data retention and backups."""
