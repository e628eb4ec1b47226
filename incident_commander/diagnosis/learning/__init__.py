"""Learns from past incidents by finding similar ones, tracking success rates and calibrating probabilities."""
