"""Imports people, schedules and escalations from Opsgenie, PagerDuty and Grafana OnCall."""
