"""Defines what a platform adds to the overview of an incident."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.base import ServiceName

from ..citations import Section
from .diffs import shorten_diff


@dataclass(frozen=True, slots=True)
class HostFact:
    """One statement about a host or about a service on it. Its texts are untrusted.

    Attributes:
        component: The service that it is about, or else the machine.
        topic: What sort of fact it is. No topic may crowd out the others.
        service: The name on the host of the service or process that it is about, if any.
        at: When it happened. None for a state.
        is_minor: Whether it is usually harmless, so that it is shown only if there is room.
        undated: The text of an event without its time, for a page that shows the time separately.
    """

    component: ServiceName
    topic: str
    text: str
    service: str = ""
    at: datetime | None = None
    diff: str = ""
    is_minor: bool = False
    undated: str = ""

    def lines(self, max_diff_lines: int, words: Sequence[str] = ()) -> Iterator[str]:
        """Yield the statement and its diff. Each line begins with the component, so a host cannot speak for another."""
        return (f"{self.component}: {line}" for line in (self.text, *shorten_diff(self.diff, max_diff_lines, words)))


@dataclass(frozen=True, slots=True)
class StateBriefing:
    """What is notable in a platform's state, apart from its defects.

    Attributes:
        host_facts: The unusual states and the events on its hosts, the most important first.
    """

    sections: Sequence[Section] = ()
    host_facts: Sequence[HostFact] = ()
