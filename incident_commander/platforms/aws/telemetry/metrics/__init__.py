"""Finds and reads CloudWatch metrics."""
