"""Notifications about real incidents, as the people see them who are notified."""
