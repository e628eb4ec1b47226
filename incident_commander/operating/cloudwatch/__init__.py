"""This installation in CloudWatch: its metrics, dashboard and alarms."""
