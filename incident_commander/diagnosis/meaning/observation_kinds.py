"""Loads the kinds of observation from `observation_kinds.toml`, and names the groups of kinds that belong together."""

import re
from collections.abc import Set
from functools import cache
from pathlib import Path
from typing import Literal, Self

from pydantic import Field, field_validator, model_validator

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.files.toml import load_toml
from incident_commander.core.texts.title_limit import TitleTemplate

from .topics import TopicName, load_topics

CONNECTING = frozenset(("refused", "unreachable", "timed_out", "unavailable"))
"""The kinds that say that a dependency did not answer, but not why."""
NOT_REACHED = CONNECTING | {"name_not_found"}
"""The kinds that say that a call got no answer from its dependency, or did not even find its address."""
NO_ANSWER = (CONNECTING - {"refused"}) | {"pool_full", "overran"}
"""The kinds that a caller reports if its packets are dropped. Its pool or its own time limit may give up first."""
OF_CLOUD_ROLE = frozenset(("role_denied", "no_credentials"))
"""The kinds that say that a service cannot use its role in the cloud."""
ACCESS_DENIED = OF_CLOUD_ROLE | {"bad_login", "forbidden"}
"""The kinds that say that authentication or authorisation failed."""
CALLER_MAY_CAUSE = NOT_REACHED | {
    "bad_login",
    "forbidden",
    "handshake",
    "missing_in_database",
    "unknown_database",
    "read_only",
}
"""The errors about a dependency that a wrong setting in the caller also produces."""
WITHOUT_REASON = CONNECTING | {"failing", "error", "cut_off", "abandoned", "unexpected_content"}
"""The kinds that say that requests fail, but not why."""
UNRELATED_TO_SETTINGS = frozenset(
    ("locked", "slow_query", "scans", "out_of_space", "out_of_memory", "out_of_files", "bad_data", "clock", "provider")
)
"""The kinds that give a reason which is seldom the immediate effect of a changed setting or a deleted resource."""
HOST_CHANGES = frozenset(("reconfigured", "permissions", "file_removed", "released", "upgraded", "firewalled"))
"""The kinds that say what somebody changed on a host shortly before the symptoms began."""
UNLINKED_CHANGE = "unlinked_change"
"""The kind that such a change gets if nothing but its time links it to the symptoms."""
SIGNS_OF_NEW_CODE = frozenset(
    ("failing", "slow", "error", "exception", "crashed", "overran", "timed_out", "unexpected_content", "misconfigured")
) | {"missing", "bad_data", "out_of_memory"}
"""The kinds that show that a service's own errors or latency have changed, in a way that its code can bring about."""
STOPPED = frozenset(("down", "hung"))
"""The kinds that say that a process no longer answers at all."""
OUTAGES = STOPPED | {"refused", "crashed", "no_consumers", "suspended", "impaired"}
"""The kinds that can show that a service is down."""
BLOCKED = frozenset(("locked", "hung", "stalled", "scans"))
"""The kinds that say that a component cannot take on more work."""
DISK_FILLS = frozenset(("disk_filling", "out_of_space", "read_only_disk"))
"""The kinds that a program reports while its disk fills up, or once it is full."""
EXHAUSTED = frozenset(("out_of_space", "out_of_memory", "memory_limit"))
"""The kinds that say that a disk or the memory is full."""
SIDE_EFFECTS = frozenset(("idle", "error", "new_message", "demand", "abandoned"))
"""The kinds that a healthy component also shows when something near it fails."""
OUT_OF_CONNECTIONS = frozenset(("connections_full", "pool_full", "out_of_files"))
"""The kinds that say that a server has no room for another connection."""
_OF_ABANDONED_QUEUE = frozenset(("backlog", "no_consumers", "refused", "idle", "down", "crashed", "changed"))
"""A consumer has victims only while its broker works, so an outage of the broker is over, and no longer the cause."""
EFFECTS_ON_VICTIM = {
    "holds_connections": OUT_OF_CONNECTIONS | CONNECTING | {"crowded", "held"},
    "fills_disk": DISK_FILLS,
    "disconnected": _OF_ABANDONED_QUEUE,
    "stalled": _OF_ABANDONED_QUEUE,
}
"""For each kind of observation that can have victims, the kinds that it brings about in them."""

_OTHER_SIGNS = frozenset(
    ("deployment", "change", "cpu", "memory", "disk", "queue", "pool", "traffic", "missed", "watched")
)
"""What a fault may require besides kinds of observation. `root_cause/requirements.py` looks for these signs."""


class ObservationKind(Value):
    """One kind of observation. `observation_kinds.toml` explains the fields."""

    statement: TitleTemplate
    if_over: TitleTemplate = ""
    if_running: TitleTemplate = ""
    if_between: TitleTemplate = ""
    weight: float = Field(gt=0)
    topic: TopicName | None = None
    about: Literal["self", "peer", "database", "cache", "dns"] = "self"
    is_effect: bool = False
    is_event: bool = False
    faults: tuple[FaultKind, ...] = ()
    step: str = ""
    phrases: tuple[re.Pattern[str], ...] = ()
    hints: tuple[re.Pattern[str], ...] = ()
    unplaced: tuple[re.Pattern[str], ...] = ()

    @field_validator("topic")
    @classmethod
    def _known_topic(cls, topic: TopicName | None) -> TopicName | None:
        if topic is not None and topic not in load_topics():
            raise ValueError(f"{topic!r} is not a topic in topics.toml")
        return topic


class _File(Value):
    requires: dict[FaultKind, tuple[frozenset[str], ...]]
    also_shown_by: dict[FaultKind, frozenset[str]] = {}
    kinds: dict[str, ObservationKind]

    @model_validator(mode="after")
    def _known_requirements(self) -> Self:
        further = ((fault, (signs,)) for fault, signs in self.also_shown_by.items())
        for fault, groups in (*self.requires.items(), *further):
            if unknown := frozenset().union(*groups) - self.kinds.keys() - _OTHER_SIGNS:
                raise ValueError(
                    f"{fault} requires {min(unknown)!r}, which is unknown; "
                    f"use a kind of observation or one of {', '.join(sorted(_OTHER_SIGNS))}"
                )
        return self


def get_observation_kind(name: str) -> ObservationKind:
    """Return the kind with a name. Raise KeyError if `observation_kinds.toml` has none."""
    return _load_kinds_file().kinds[name]


def load_observation_kinds() -> dict[str, ObservationKind]:
    """Return the kinds in the order in which their phrases are tried."""
    return _load_kinds_file().kinds


def has_requirements(fault: FaultKind, observed: Set[str]) -> bool:
    """Return whether the observations that a kind of fault requires are among the observed kinds."""
    return all(not alternatives.isdisjoint(observed) for alternatives in _load_kinds_file().requires.get(fault, ()))


def find_faults_for_sign(sign: str) -> frozenset[FaultKind]:
    """Return the kinds of fault that a kind of observation, or another sign such as `cpu`, is evidence of."""
    file = _load_kinds_file()
    stated = file.kinds[sign].faults if sign in file.kinds else ()
    required = (fault for fault, groups in file.requires.items() if sign in groups[0])
    return frozenset((*stated, *required, *(fault for fault, signs in file.also_shown_by.items() if sign in signs)))


@cache
def _load_kinds_file() -> _File:
    return load_toml(Path(__file__).with_name("observation_kinds.toml"), _File)
