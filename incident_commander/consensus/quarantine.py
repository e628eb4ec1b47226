"""Decides which voters are quarantined for what they sent, by rules in `quarantine.toml`."""

from collections.abc import Iterable
from datetime import datetime
from pathlib import Path
from typing import Literal

from ..domain.ballot import Quarantined, RejectionReason, Released, Tally, Voter
from ..domain.base import IncidentId, Value
from ..domain.files.toml import load_toml

QUARANTINE_FILE = Path(__file__).with_name("quarantine.toml")


class QuarantineError(ValueError):
    """The quarantine file is not valid; the message names the file and the key."""


class QuarantineRules(Value):
    """The rejections for which the sender is quarantined, and until when."""

    until: dict[RejectionReason, Literal["incident", "release"]]


def load_rules(path: Path = QUARANTINE_FILE) -> QuarantineRules:
    """Read and validate the rules.

    Raises:
        QuarantineError: the file is not TOML, or contains an unknown reason or term; the message says which.
    """
    return load_toml(path, QuarantineRules, QuarantineError)


def quarantines(outcome: Tally, rules: QuarantineRules, now: datetime) -> tuple[Quarantined, ...]:
    """Return the voters that a round quarantines: each sender once, for its worst rejection.

    The sender is quarantined, never the voter that a ballot names.

    Args:
        now: On the incident's clock.
    """
    gravest: dict[Voter, Quarantined] = {}
    for rejection in outcome.rejected:
        until = rules.until.get(rejection.reason)
        known = gravest.get(rejection.sender)
        if until is None or (known is not None and (known.until == "release" or until == "incident")):
            continue
        gravest[rejection.sender] = Quarantined(
            voter=rejection.sender,
            incident_id=outcome.incident_id,
            round=outcome.round,
            reason=rejection.reason,
            detail=rejection.detail,
            since=now,
            until=until,
        )
    return tuple(gravest.values())


def standing(history: Iterable[Quarantined | Released]) -> tuple[Quarantined, ...]:
    """Return the quarantines that are still in effect, given their complete history, oldest first."""
    held: list[Quarantined] = []
    for each in history:
        if isinstance(each, Quarantined):
            held.append(each)
        else:
            held = [quarantine for quarantine in held if quarantine.voter != each.voter]
    return tuple(held)


def uncounted(held: Iterable[Quarantined], incident_id: IncidentId) -> frozenset[Voter]:
    """Return the voters whose ballots do not count in an incident."""
    return frozenset(each.voter for each in held if each.until == "release" or each.incident_id == incident_id)
