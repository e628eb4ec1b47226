"""The rules that score a candidate cause, grouped into modules by topic. Importing a module registers its rules."""

from . import alerts, changes, clusters, observations, resources, timing, topology, traces

__all__ = ["alerts", "changes", "clusters", "observations", "resources", "timing", "topology", "traces"]
