"""Stores the candidate causes that a diagnosis ranked, so that weights can be fitted once a person states the cause."""

from collections.abc import Sequence

from incident_commander.core.base import Digest, IncidentId, ServiceName, Value
from incident_commander.core.diagnosis.findings import Diagnosis, FaultKind
from incident_commander.core.diagnosis.labels import CauseLabel
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import KeyFamily
from incident_commander.diagnosis.learning.fitting import TrainingExample
from incident_commander.diagnosis.learning.local_weights import select_likeliest_rows
from incident_commander.diagnosis.root_cause.evidence import EvidenceTableRow
from incident_commander.diagnosis.weights import load_default_weights


class StoredRow(Value):
    """One candidate cause, and the strength with which each evidence rule applies to it. See `EvidenceTableRow`."""

    service: ServiceName | None
    fault: FaultKind
    strengths: dict[str, float]
    fixed: float


class StoredRows(Value):
    """The most likely candidate causes of a diagnosis, with the digest of that diagnosis."""

    diagnosis: Digest
    rows: tuple[StoredRow, ...]


_NEWEST = KeyFamily("rows/{}", StoredRows, empty_is_missing=True)
_BY_ROUND = KeyFamily("rows/{}/{}", StoredRows, empty_is_missing=True)
_EXAMPLES = KeyFamily("example:{}", StoredRows, empty_is_missing=True)  # without a slash, so that they are not archived


async def store_candidate_causes(
    unit: Unit, incident_id: IncidentId, found: Diagnosis, rows: Sequence[EvidenceTableRow]
) -> None:
    """Store the candidate causes of an incident's diagnosis, replacing the previous ones.

    They are archived together with the incident.
    """
    kept = tuple(
        StoredRow(service=row.service, fault=row.fault, strengths=dict(row.strengths), fixed=row.fixed)
        for row in select_likeliest_rows(rows, load_default_weights())
    )
    await unit.values.put(_NEWEST.of(incident_id), StoredRows(diagnosis=found.content_digest(), rows=kept))


async def load_candidate_causes(unit: Unit, incident_id: IncidentId, found: Diagnosis | None) -> StoredRows | None:
    """Return the stored candidate causes of a diagnosis.

    Return None if the diagnosis failed or was made by an earlier release.
    """
    stored = await unit.values.get(_NEWEST.of(incident_id))
    return stored if stored and found and stored.diagnosis == found.content_digest() else None


async def store_round_causes(unit: Unit, incident_id: IncidentId, round: int) -> None:
    """Store a copy of an incident's newest candidate causes, keyed by voting round.

    The copy is needed because a backtest may report on any of the incident's investigations, not only the last.
    """
    if stored := await unit.values.get(_NEWEST.of(incident_id)):
        await unit.values.put(_BY_ROUND.of(incident_id, round), stored)


async def load_round_causes(unit: Unit, incident_id: IncidentId, round: int) -> StoredRows | None:
    """Return the candidate causes that `store_round_causes` stored for a round, or None if it stored none."""
    return await unit.values.get(_BY_ROUND.of(incident_id, round))


async def store_training_example(unit: Unit, incident: str, rows: StoredRows | None) -> None:
    """Store the candidate causes that an incident's cause label refers to, or delete them if `rows` is None.

    Archiving the incident does not remove them.
    """
    if rows is None:
        await unit.values.delete(_EXAMPLES.of(incident))
    else:
        await unit.values.put(_EXAMPLES.of(incident), rows)


async def load_training_example(unit: Unit, label: CauseLabel) -> TrainingExample | None:
    """Return a training example made of a label and its candidate causes, or None if the causes are not stored."""
    if (stored := await unit.values.get(_EXAMPLES.of(label.incident))) is None:
        return None
    rows = [
        EvidenceTableRow(service=row.service, fault=row.fault, strengths=row.strengths, fixed=row.fixed)
        for row in stored.rows
    ]
    return TrainingExample(rows, label.service, label.kinds)
