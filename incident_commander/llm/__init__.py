"""Queries AI services, or their local fallbacks, about an incident, and records the time and cost of each call."""
