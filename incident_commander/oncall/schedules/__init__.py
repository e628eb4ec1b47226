"""Defines on-call schedules, and works out who is on call from rotations and calendars."""
