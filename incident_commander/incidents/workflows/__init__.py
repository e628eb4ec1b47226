"""Provides the workflow engine for the lifecycle, and the logs, metrics and spans of its stages."""
