"""Monitors this installation with CloudWatch metrics, a dashboard and alarms."""
