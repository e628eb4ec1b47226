"""Writes what the probes on hosts have reported as lines for a model. Only `inspecting` contacts a host."""
