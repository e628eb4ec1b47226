"""Detects stolen credentials by finding calls that use a service's identity but were not made by that service.

The signs are calls from external addresses, more calls than the service's traffic needs, denied calls, and unknown
processes on its machine (MITRE ATT&CK T1078 valid accounts, T1530 data from cloud storage, T1496 resource hijacking).
"""

from collections.abc import Iterator, Sequence

from ....domain.base import ServiceName
from ....domain.texts.wording import counted
from ...anomalies.deviations import Deviation
from ...changes.planned_work import ANNOUNCED, announcement
from ...clues import DECISIVE, SLIGHT, STRONG, SUPPORTING, Clue, Lead, Passing
from ...logs.audit_trail import AuditLine, bare_names, strange_calls
from ...weights import says
from ...words import multiple, quoted, sentence
from ..reading import IncidentReading
from ..registry import shared_lead_rule
from ..resources import GROWN, traffic_factor

_LEAST_SUPPORT = 0.5


@shared_lead_rule
def stolen_credentials(reading: IncidentReading) -> Iterator[Lead | Passing]:
    """Suggest a service whose credentials are being used by someone else.

    The signs are discounted if announced work, such as a credential rotation or a data export, explains them.
    """
    outside, changes = strange_calls(reading.telemetry), reading.telemetry.changes
    signs = {d.series.service for d in reading.harmful} | {p.service for p in reading.patterns}
    for owner in sorted(reading.names & signs.union(*(bare_names(line.identity) for line in outside))):
        foreign = [line for line in outside if owner in bare_names(line.identity)]
        clues = list(_signs(owner, foreign, reading))
        onset = min((clue.at for clue in clues if clue.at is not None), default=None)
        denied = any(d.series.service == owner and d.meaning.kind == "denials" for d in reading.harmful)
        # An increase in calls alone may be retries, or cache misses.
        if onset is None or not (denied or any(clue.signal == "logs" for clue in clues)):
            continue
        inside = f"no call by {owner} came from an external address."
        if not foreign and (rotated := announcement(changes, "rotation", owner, onset)):
            what = f"Credentials were rotated shortly before ({quoted(rotated.summary)}), and {inside}"
            yield Passing(owner, Clue("changes", what, ANNOUNCED))
            continue
        planned = announcement(changes, "probing", None, onset) or announcement(changes, "bulk_read", None, onset)
        if planned and not foreign:
            clues.append(Clue("changes", f"Work was planned ({quoted(planned.summary)}), and {inside}", -DECISIVE))
        if (support := sum(clue.strength for clue in clues)) >= _LEAST_SUPPORT:
            yield Lead(
                owner, "credential_compromise", onset, tuple(clues), min(1.0, support / (DECISIVE + _LEAST_SUPPORT))
            )
    for store, d in sorted({d.series.service: d for d in reading.harmful if d.meaning.kind == "egress"}.items()):
        if (planned := announcement(changes, "bulk_read", store, d.onset)) and all(c.where != store for c in outside):
            what = (
                f"Work on {store} was planned ({quoted(planned.summary)}), and no external address is reading from it."
            )
            yield Passing(store, Clue("changes", what, ANNOUNCED))


def _signs(owner: ServiceName, foreign: Sequence[AuditLine], reading: IncidentReading) -> Iterator[Clue]:
    """Yield the signs that a service's credentials are misused.

    Only the clues that have a time (`at`) are used to determine when the misuse began.
    """
    if foreign:
        first, calls = foreign[0], ", ".join(sorted({line.call for line in foreign})[:3])
        what = f"{first.where} logged {counted(len(foreign), 'call')} by {first.identity} from external addresses"
        yield Clue(
            "logs",
            f"{what} ({calls}). The first came from {first.source}.",
            DECISIVE if foreign[1:] else STRONG,
            first.at,
        )
    own = [d for d in reading.harmful if d.series.service == owner and d.meaning.kind in ("identity", "denials")]
    for d in own:
        if d.meaning.kind == "denials":
            yield Clue("metrics", sentence(d), SUPPORTING * d.score, d.onset)
        else:
            yield from _unexplained(d, STRONG, reading)
    for d in reading.harmful if own or foreign else ():
        if d.meaning.kind == "egress" and d.series.service in reading.graph.dependencies(owner):
            yield from _unexplained(d, SUPPORTING, reading)
    for p in (p for p in reading.patterns if p.service == owner):
        if says("intruder", p.example):
            yield Clue("logs", p.sentence, DECISIVE, p.first_seen.timestamp())
        elif says("denied", p.example) and not p.before:
            yield Clue("logs", p.sentence, SLIGHT)


def _unexplained(d: Deviation, strength: float, reading: IncidentReading) -> Iterator[Clue]:
    grown = abs(d.excursion.latest) / max(abs(d.excursion.baseline), 1e-9)
    if (beyond := grown / max(1.0, traffic_factor(d.series.service, reading.deviations))) > GROWN:
        what = f"{sentence(d)} That is {multiple(beyond)} times as much as its requests explain."
        yield Clue("metrics", what, strength * d.score * min(1.0, 2.0 * (beyond - 1.0)), d.onset)
