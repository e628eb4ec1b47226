"""Finds the firing alarms that would have reached a queue, had it been read when they began to fire."""
