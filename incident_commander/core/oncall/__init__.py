"""Defines the stored types of on-call: notifications, overrides, absences and responders."""
