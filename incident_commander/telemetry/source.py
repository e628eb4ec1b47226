"""The state that every telemetry source reports, for `doctor` and /health."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Literal, Protocol

from ..domain.telemetry import Gap

State = Literal["ok", "degraded", "down", "off"]
NOT_ASKED = "not asked yet"


class SourceMisconfigured(ValueError):
    """A setting of a source, or a file that it names, is not valid; the message names it and says what to do."""


@dataclass(frozen=True, slots=True)
class SourceState:
    """The last known state of a source; `detail` says what it provides, or what is wrong and how to fix it."""

    name: str
    state: State
    detail: str
    is_file: bool = False
    """Whether it is only a file that was read, so that `ok` proves no connection."""


class Source(Protocol):
    """A telemetry source."""

    def seen(self) -> SourceState:
        """Its last known state, without a network call."""
        ...

    async def check(self) -> SourceState:
        """Query it now. It is ok only if a real query succeeded."""
        ...

    async def close(self) -> None:
        """Close its connections."""
        ...


class SourceGroup(Protocol):
    """Several telemetry sources."""

    def seen(self) -> tuple[SourceState, ...]:
        """The last known state of each, without a network call."""
        ...

    async def check(self) -> tuple[SourceState, ...]:
        """Query each now."""
        ...


def told(gaps: Sequence[Gap]) -> str:
    """The first gaps with their remedies, as the detail of a state."""
    return "; also, ".join(f"{gap.reason}; {gap.remedy}" for gap in gaps[:3])


class LastSeen:
    """Stores the state of a source after its last use."""

    def __init__(self, name: str, *, is_file: bool = False) -> None:
        self._state = SourceState(name, "ok", NOT_ASKED, is_file)

    @property
    def state(self) -> SourceState:
        """The last known state."""
        return self._state

    def note(self, state: State, detail: str) -> SourceState:
        """Store the present state."""
        at = datetime.now(UTC)
        self._state = replace(self._state, state=state, detail=f"{detail} (at {at:%H:%M:%S} UTC)")
        return self._state
