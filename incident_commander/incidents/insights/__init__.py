"""Computes the tables that show a team what to improve: alerts, people, causes and follow-ups."""
