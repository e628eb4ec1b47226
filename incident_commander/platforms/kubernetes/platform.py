"""Implements the `Platform` interface for Kubernetes clusters."""

from ..platform import Platform


class KubernetesPlatform(Platform):
    """The platform of Kubernetes clusters."""


PLATFORM = KubernetesPlatform()
