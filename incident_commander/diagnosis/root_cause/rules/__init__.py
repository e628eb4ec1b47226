"""The rules that score a candidate cause, grouped into modules by topic. Importing a module registers its rules.

A rule yields a clue if it applies. Whether the clue counts for or against the candidate follows from the sign of the
rule's weight in `evidence.toml`.
"""

from . import alerts, changes, clusters, observations, resources, timing, topology, traces

facts = observations
"""The name under which version 0.4 exported that module."""

__all__ = ["alerts", "changes", "clusters", "facts", "observations", "resources", "timing", "topology", "traces"]
