"""Finds what is wrong in a Kubernetes cluster by comparing its objects. The checks are in `checks/`."""

from .defects import defects_in

__all__ = ["defects_in"]
