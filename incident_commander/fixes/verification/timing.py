"""Defines how long checks wait."""

HOLD_SECONDS = 60.0
"""How long a metric must stay healthy for a check to pass, or unhealthy for a safety check to fail."""
RECOVERY_SECONDS = 480.0
"""The time allowed for a metric to recover, in addition to the action's usual duration.

This gives queues time to drain and caches time to fill.
"""
GUARD_SECONDS = 180.0
"""The minimum time that safety checks run after an action. They continue for as long as the fix is unverified."""
DISRUPTION_SECONDS = 60.0
"""How long after an action its target may still be starting, so that a new alert's signal does not count yet."""
