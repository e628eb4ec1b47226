"""Implements the `Platform` interface for AWS accounts."""

from ..platform import Platform


class AwsPlatform(Platform):
    """The platform of AWS accounts."""


PLATFORM = AwsPlatform()
