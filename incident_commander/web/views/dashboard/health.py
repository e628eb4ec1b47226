"""Summarises the health of the installation."""

from collections.abc import Sequence

from incident_commander.core.base import Value
from incident_commander.core.health import COMPONENT_LABELS, STATE_NAMES, HealthRow
from incident_commander.core.marks import has_kind
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import format_count
from incident_commander.oncall.reachability import REACHES_NOBODY

MAX_NAMES = 6


class HealthGroup(Value):
    """The dependencies that have the same state."""

    state: str
    text: str
    names: str


class HealthSummary(Value):
    """The worst state of any dependency, and the names of the dependencies grouped by state.

    `state` is empty if the viewer is not allowed to see the health of the installation.
    `emergency` is a headline if urgent alerts can reach nobody.
    """

    state: str = ""
    text: str = ""
    note: str = ""
    groups: tuple[HealthGroup, ...] = ()
    emergency: str = ""


def build_health_summary(rows: Sequence[HealthRow]) -> HealthSummary:
    names: dict[str, list[str]] = {state: [] for state in STATE_NAMES}
    for row in rows:
        names[row.state].append(COMPONENT_LABELS.get(row.name, row.name))
    groups = tuple(
        HealthGroup(state=state, text=STATE_NAMES[state], names=format_shortened_list(each, MAX_NAMES))
        for state, each in names.items()
        if each
    )
    if not groups:
        return HealthSummary()
    failing, off = names["down"] + names["degraded"], len(names["off"])
    working = f"{off} of {len(rows)} components {('is' if off == 1 else 'are')} not set up" if off else "All parts work"
    note = f"System health has {format_count(len(failing), 'problem')}" if failing else working
    emergency = REACHES_NOBODY if any(has_kind(row.detail, "reaches_nobody") for row in rows) else ""
    note = "See the reason" if emergency else note
    return HealthSummary(state=groups[0].state, text=groups[0].text, note=note, groups=groups, emergency=emergency)
