"""Defines a pin: an item of the Investigate tab that a person has added to the timeline and the postmortem."""

from collections.abc import Collection
from datetime import datetime

from ..base import UtcDatetime, Value
from ..telemetry import Window
from .telemetry_summary import Item


class Pin(Value):
    """A copy of an item, as it was when it was pinned. The summary that it came from may have been replaced since.

    Attributes:
        by: The name of the person who pinned it.
        window, onset: Those of the summary that it came from.
    """

    item: Item
    by: str
    window: Window
    onset: UtcDatetime

    @property
    def at(self) -> datetime:
        """The item's own time. An item without one, such as a normal metric, is placed at the onset."""
        return self.item.began or self.onset

    def is_readable(self, within: Collection[str] | None) -> bool:
        """Return whether a reader may see the pin. `within` has their services in lower case, or is None for all."""
        return within is None or (self.item.service is not None and self.item.service.lower() in within)
