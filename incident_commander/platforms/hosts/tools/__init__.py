"""Writes what the probes on hosts have reported as lines for a model. Nothing here contacts a host."""
