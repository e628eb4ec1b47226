"""Decides which voters are quarantined for sending invalid ballots, using the rules in `quarantine.toml`."""

from collections.abc import Iterable
from datetime import datetime
from pathlib import Path
from typing import Literal

from incident_commander.core.base import IncidentId, Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.fixes.ballot import Quarantined, RejectionReason, Released, Tally, Voter

QUARANTINE_FILE = Path(__file__).with_name("quarantine.toml")


class QuarantineError(ValueError):
    """Raised when the quarantine file is invalid. The message identifies the file and the key."""


class QuarantineRules(Value):
    """Defines which reasons for rejecting a ballot put its sender in quarantine, and how long each quarantine lasts."""

    until: dict[RejectionReason, Literal["incident", "release"]]


def load_rules(path: Path = QUARANTINE_FILE) -> QuarantineRules:
    """Read and validate the quarantine rules.

    Raises:
        QuarantineError: The file is not valid TOML, or contains an unknown reason or duration.
    """
    return load_toml(path, QuarantineRules, QuarantineError)


def decide_quarantines(outcome: Tally, rules: QuarantineRules, now: datetime) -> tuple[Quarantined, ...]:
    """Return the quarantines that result from a voting round.

    Each sender is quarantined at most once, for the most serious reason that any of its ballots was rejected.

    The quarantine applies to the sender of a ballot, not to the voter whose name is on it.

    Args:
        now: The current time on the incident's clock.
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


def list_active_quarantines(history: Iterable[Quarantined | Released]) -> tuple[Quarantined, ...]:
    """Return the quarantines that are still in effect.

    `history` must contain every quarantine and release, oldest first.
    """
    held: list[Quarantined] = []
    for each in history:
        if isinstance(each, Quarantined):
            held.append(each)
        else:
            held = [quarantine for quarantine in held if quarantine.voter != each.voter]
    return tuple(held)


def find_uncounted_voters(held: Iterable[Quarantined], incident_id: IncidentId) -> frozenset[Voter]:
    """Return the voters whose ballots do not count in an incident."""
    return frozenset(each.voter for each in held if each.until == "release" or each.incident_id == incident_id)
