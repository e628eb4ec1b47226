"""Learns the weights of evidence rules from the causes that people confirm or correct."""
