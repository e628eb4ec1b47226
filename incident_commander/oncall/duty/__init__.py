"""Determines who is on call, with overrides, handover notices and calendar subscriptions."""
