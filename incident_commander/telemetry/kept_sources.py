"""Lets a telemetry source, with its caches and connections, outlast a change of the other sources."""

from collections.abc import Callable
from typing import cast


class KeptSources:
    """The sources of one configuration, each with what it was created from.

    Args:
        earlier: Those of the previous configuration.
    """

    def __init__(self, earlier: KeptSources | None = None) -> None:
        self._earlier = earlier._kept if earlier else {}
        self._kept: dict[str, tuple[object, object]] = {}

    def obtain[T](self, name: str, inputs: object, create: Callable[[], T]) -> T:
        """Return the earlier source of this name if its inputs were the same, or else a new one."""
        earlier = self._earlier.get(name)
        source = cast(T, earlier[1]) if earlier and earlier[0] == inputs else create()
        self._kept[name] = inputs, source
        return source
