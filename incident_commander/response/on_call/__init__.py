"""Overrides of on-call schedules, notices about handovers and gaps, and calendar subscriptions."""
