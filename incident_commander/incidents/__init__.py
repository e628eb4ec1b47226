"""Runs the ten stages of an incident response in order, from detection to the postmortem."""
