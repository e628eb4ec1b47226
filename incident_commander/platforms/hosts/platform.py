"""Implements the `Platform` interface for Linux hosts."""

from ..platform import Platform


class HostsPlatform(Platform):
    """The platform of Linux hosts."""


PLATFORM = HostsPlatform()
