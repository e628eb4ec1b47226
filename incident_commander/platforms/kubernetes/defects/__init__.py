"""Finds what is wrong in a Kubernetes cluster by comparing its objects. The checks are in `checks/`."""

from .defects import find_cluster_defects

__all__ = ["find_cluster_defects"]
