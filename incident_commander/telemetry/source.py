"""Defines the health state that every telemetry source reports to `doctor` and /health."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Literal, Protocol, Self, runtime_checkable

from incident_commander.core.ports import AccountPort, HostsPort, MetricsPort
from incident_commander.core.telemetry import Gap, LogSearch, Signal
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.utilities.grouping import group_pairs

if TYPE_CHECKING:
    from incident_commander.core.store import Database

State = Literal["ok", "degraded", "down", "off"]
NOT_ASKED = "not asked yet"


class SourceMisconfigured(ValueError):
    """A source's setting, or a file that it refers to, is invalid. The message says which, and how to fix it."""


@dataclass(frozen=True, slots=True)
class SourceState:
    """The last known state of a source. `detail` says what it provides, or what is wrong and how to fix it."""

    name: str
    state: State
    detail: str
    is_file: bool = False
    """Whether the source is only a file, in which case `ok` does not indicate a working connection."""
    finding: str = ""
    """The result of the source's last use. Unlike `detail`, it does not include the time."""


class Source(Protocol):
    """A telemetry source."""

    def get_state(self) -> SourceState:
        """Return the last known state of the source, without a network call."""

    async def check(self) -> SourceState:
        """Query the source and return its state, which is `ok` only if a real query succeeded."""

    async def close(self) -> None:
        """Close the source's connections."""


class RefreshedSource(Source, Protocol):
    """A source that learns in the background what it can read, so that no incident waits for that."""

    async def refresh(self) -> None: ...


class AccountSource(RefreshedSource, AccountPort, MetricsPort, Protocol):
    """One region of a cloud account. An incident skips the accounts that do not matter to it."""

    @property
    def account(self) -> str: ...

    def keep_readings_in(self, database: Database) -> None: ...


class FleetSource(RefreshedSource, HostsPort, Protocol):
    """A fleet of hosts, which can search its log lines before it samples them."""

    def apply_search(self, search: LogSearch) -> Self: ...


@runtime_checkable
class MultiEnvironmentSource(Protocol):
    """A source that has the metrics and logs of several environments, and by default reads those of production."""

    def select_environment(self, name: str) -> Self:
        """Return a source that reads another environment, or this source if a setting says what to read.

        The two share their connection and their state, so only this one is checked and closed.
        """


class SourceGroup(Protocol):
    """Several telemetry sources."""

    def list_states(self) -> tuple[SourceState, ...]:
        """Return the last known state of each source, without a network call."""

    async def check(self) -> tuple[SourceState, ...]:
        """Query each source and return its state."""


def summarise_gaps(gaps: Sequence[Gap]) -> str:
    """Format the first three gaps and their remedies for use as a state's `detail`."""
    return "; also, ".join(f"{gap.reason}; {gap.remedy}" for gap in gaps[:3])


def build_metric_gaps(failures: Iterable[tuple[str, str, str]]) -> Iterator[Gap]:
    """Turn (metric, reason, remedy) triples into one gap for each reason, listing the affected metrics."""
    metrics = group_pairs(((reason, remedy), metric) for metric, reason, remedy in failures)
    for (reason, remedy), names in metrics.items():
        yield Gap(
            signal="metrics", reason=f"{format_shortened_list(list(dict.fromkeys(names)), 3)}: {reason}", remedy=remedy
        )


class LastSeen:
    """Stores the state of a source after its last use."""

    def __init__(self, name: str, *, is_file: bool = False) -> None:
        self.state = SourceState(name, "ok", NOT_ASKED, is_file)
        self.gaps: dict[Signal, Sequence[Gap]] = {}

    def note(self, state: State, detail: str) -> SourceState:
        """Store and return the current state."""
        at = datetime.now(UTC)
        self.state = replace(self.state, state=state, detail=f"{detail} (at {at:%H:%M:%S} UTC)", finding=detail)
        return self.state

    def note_gaps(self, signal: Signal, gaps: Sequence[Gap], if_missing: State = "degraded") -> None:
        """Store the gaps of a signal's latest read, and derive the state from those of all signals."""
        self.gaps[signal] = gaps
        if missing := [gap for each in self.gaps.values() for gap in each]:
            more = f", and {len(missing) - 1} more" if len(missing) > 1 else ""
            self.note(if_missing, f"{missing[0].reason}; {missing[0].remedy}{more}")
        else:
            self.note("ok", f"read: {', '.join(self.gaps)}")


class TrackedSource:
    """A base class for a `Source` that notes the result of each use in `_last`."""

    _last: LastSeen

    def get_state(self) -> SourceState:
        return self._last.state

    seen = get_state  # the released name

    async def close(self) -> None:
        """Close the source's connections. By default, there are none."""
