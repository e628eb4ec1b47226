"""Removes the outages of other incidents from an incident's telemetry, unless something connects them with its alerts.

Such an outage often has clearer evidence than the incident's own cause. It would be blamed, and date the problem.
"""

import logging
from dataclasses import replace

from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit
from incident_commander.core.telemetry import Observations, Window
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.diagnosis import list_related_services

from ..same_cause import is_in_environment
from ..workers import Workers
from .earlier_outages import MAX_TIME_BEFORE_ALERT
from .observe import find_wave_start

_log = logging.getLogger(__name__)

_MAX_DIAGNOSES = 200
"""The causes of at most this many other incidents are read, which limits the work during an alert storm."""


async def remove_other_outages(database: Database, analysts: Workers, record: IncidentRecord, case: Case) -> Case:
    """Return the case without the unrelated services that another incident is about. A hint can keep a service in."""
    async with database.read() as unit:
        owners = await _find_services_of_other_incidents(unit, case, record.diagnosis)
    ours = {*case.incident.services, *(hint.subject for hint in record.hints if hint.kind == "look_at")}
    if owners.keys() <= ours:
        return case
    try:
        ours |= (await analysts.examine(list_related_services, case)).value
    except Exception:  # noqa: BLE001 - like a failing agent, this must not stop the investigation
        _log.exception("incident=<%s> | could not be separated from other incidents", case.incident.id)
        return case
    unrelated = {service: owner for service, owner in owners.items() if service not in ours}
    return replace(case, observations=_remove_services(case.observations, unrelated)) if unrelated else case


async def _find_services_of_other_incidents(
    unit: Unit, case: Case, own: Diagnosis | None
) -> dict[ServiceName, IncidentId]:
    """Return the alerting services and the causes of the incidents that were open during this problem.

    A cause that this incident suspects too is not theirs alone, because one fault can open several incidents.
    """
    suspect = own.hypotheses[0].service if own and own.hypotheses else None
    began = min(find_wave_start(case.incident, case.alerts), case.now) - MAX_TIME_BEFORE_ALERT
    others = [
        other
        for other in await unit.incidents.real_between(Window(start=began, end=case.now))
        if other.id != case.incident.id and is_in_environment(other, case.incident.environment)
    ]
    # The open incidents are listed first, and take precedence over those that have ended.
    owners = {service: other.id for other in reversed(others) for service in other.services}
    for made in await unit.ledger.newest_of_each([other.id for other in others[:_MAX_DIAGNOSES]], "diagnosis.made"):
        diagnosis = Diagnosis.model_validate(made.payload)
        if diagnosis.cause is not None and diagnosis.has_path and diagnosis.cause.service != suspect:
            owners.setdefault(diagnosis.cause.service, made.incident_id)
    return owners


def _remove_services(seen: Observations, owners: dict[ServiceName, IncidentId]) -> Observations:
    """Return the telemetry without some services. The states of platforms stay whole, so their readers skip these."""
    return replace(
        seen,
        metrics=tuple(series for series in seen.metrics if series.service not in owners),
        instances=tuple(series for series in seen.instances if series.service not in owners),
        discovered=tuple(series for series in seen.discovered if series.service not in owners),
        logs=tuple(line for line in seen.logs if line.service not in owners),
        log_summaries=tuple(summary for summary in seen.log_summaries if summary.service not in owners),
        traces=tuple(span for span in seen.traces if span.service not in owners),
        changes=tuple(change for change in seen.changes if change.service not in owners),
        left_out=tuple(sorted(owners.items())),
    )
