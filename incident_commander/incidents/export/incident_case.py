"""Converts a real incident to a case, which is a snapshot of its alerts and telemetry with secrets removed."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Literal

from incident_commander.core.alert import Alert
from incident_commander.core.aws.lookups.results import AwsLookup, select_nearest_lookups
from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.diagnosis.labels import CauseLabel
from incident_commander.core.ports import Environment, SourceUnavailable
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.core.telemetry import AlertSignal, Gap, Observations, Window, convert_epoch_to_utc
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.telemetry.case_folder import CaseAlert, CaseFolder
from incident_commander.telemetry.case_folder.labelled import GroundTruth
from incident_commander.telemetry.unconfigured import NoTelemetry

from ..collecting.details import add_constant_series
from ..collecting.observe import LOOKBACK, collect_telemetry, find_wave_start, has_telemetry, select_alert_sources
from ..learning.labels import read_label
from ..learning.memory import read_memory_corrections
from .case_secrets import hide_case_secrets
from .host_history import rewind_host_state

Moment = datetime | Literal["first", "last"]
"""A point in time, or `first` or `last` for the time of an incident's first or last diagnosis."""

_MIN_BASELINE_DURATION = timedelta(minutes=30)
"""The minimum amount of telemetry that is expected before an alert.

An hour of data is requested, so a shorter period suggests that the data has expired.
"""
_STATE_LASTS = timedelta(minutes=5)
"""The maximum age of a past moment for which the cluster's current state can still be used."""
_EXPORT_NOW = "to include the present state, export with --at set to the current time while the alerts are firing"


class NotExportable(Exception):
    """Raised when an incident cannot be exported. The message says why and what to do."""


async def collect_incident_case(
    record: IncidentRecord, environment: Environment, moment: Moment = "last", lookups: Sequence[AwsLookup] = ()
) -> CaseFolder:
    """Collect an incident's alerts and telemetry in the same way as a live diagnosis does.

    Args:
        lookups: What a model has looked up in AWS during the incident.

    Raises:
        NotExportable: It is a demo incident, no alert was firing at that moment, or the sources have no data.
    """
    if not record.incident.traits.own_monitoring:
        raise NotExportable(
            "This is a demo incident. Export its scenario with `scenario export NAME --seed N --out FOLDER`."
        )
    at = moment if isinstance(moment, datetime) else _diagnosed_at(record, moment)
    if at > await environment.clock.now():
        raise NotExportable(f"{_utc(at)} is in the future. Give an earlier time, with its time zone if it is not UTC.")
    alerts = _firing_then(record, at)
    if not alerts:
        raise NotExportable(
            f"No alert of this incident was firing at {_utc(at)}. The incident was opened at "
            f"{_utc(record.incident.opened_at)}. Choose another moment with --first or --at."
        )
    environment = environment.narrow_to(record.incident)
    is_late = await environment.clock.now() - at > _STATE_LASTS
    if environment.clusters and (is_late or await _has_changed(record, environment, at)):
        reason = "Kubernetes keeps no earlier states of its objects, and their present state may differ"
        environment = replace(environment, clusters=(NoTelemetry(reason, _EXPORT_NOW),))
    observations, impact = await collect_telemetry(environment, find_wave_start(record.incident, alerts), at, alerts)
    if observations.accounts and (is_late or _is_fixed(_defect_then(record, at), observations)):
        gap = Gap(signal="account", reason="AWS keeps no earlier states of its resources", remedy=_EXPORT_NOW)
        observations = replace(observations, accounts=(), gaps=(*observations.gaps, gap))
    observations = replace(observations, hosts=tuple(rewind_host_state(each, at) for each in observations.hosts))
    reports = [each.report for each in observations.hosts if each.report]
    read = observations.metrics, observations.logs, observations.traces, observations.clusters, reports
    if not (any(read) or _signals(observations)):
        raise NotExportable(_why_nothing(environment, observations))
    observations = await add_constant_series(observations, (await select_alert_sources(environment, alerts)).details)
    observations = replace(observations, aws_lookups=select_nearest_lookups(at, lookups))
    return hide_case_secrets(CaseFolder(_case_alert(observations.alerts[0], alerts), observations, impact, at))


async def _has_changed(record: IncidentRecord, environment: Environment, at: datetime) -> bool:
    """Return whether the Kubernetes defect that was diagnosed at the time `at` has since disappeared.

    If it has, the cluster's current state would misrepresent the incident.
    """
    if (defect := _defect_then(record, at)) is None or defect.account:
        return False
    try:
        states = [state for port in environment.clusters for state in await port.cluster()]
    except SourceUnavailable:
        return False  # the reading that follows reports it as a gap
    return _is_gone(defect, Observations(Window(start=at - LOOKBACK, end=at), at, clusters=tuple(states)))


def _defect_then(record: IncidentRecord, at: datetime) -> Defect | None:
    then = next((each for each in record.of_kind("diagnosis.made") if each.occurred_at >= at), None)
    cause = then and IncidentRecord(record.incident, (then,)).diagnosis
    return cause.hypotheses[0].defect if cause and cause.hypotheses else None


def _is_fixed(defect: Defect | None, observations: Observations) -> bool:
    """Return whether a defect in an AWS account has disappeared from its current state."""
    return defect is not None and bool(defect.account) and _is_gone(defect, observations)


def _is_gone(defect: Defect, observations: Observations) -> bool:
    current = IncidentReading(observations).defects
    return all((other.subject, other.check) != (defect.object, defect.check) for other in current)


def describe_missing_case_data(case: CaseFolder) -> list[str]:
    """Return a sentence for each kind of data that is missing from the case."""
    seen = case.observations
    found = [f"Missing {gap.signal}: {gap.reason}." for gap in seen.gaps if gap.signal != "impact"]
    first = min((each.timestamps[0] for each in seen.metrics if each.timestamps.size), default=None)
    if first is None:
        found.insert(0, "The sources have no service metrics for this time. They may have deleted them since.")
    elif (began := convert_epoch_to_utc(float(first))) > seen.onset_hint - _MIN_BASELINE_DURATION:
        found.insert(0, f"The metrics begin only at {_utc(began)}. The sources may have deleted older data since.")
    return found


async def read_stated_cause(unit: Unit, incident_id: IncidentId) -> GroundTruth | None:
    """Return the cause that a person has confirmed or corrected, or None if nobody has done so."""
    if label := await read_label(unit, incident_id):
        return _ground_truth(label)
    # Earlier releases stored corrections without a label.
    corrections, _ = await read_memory_corrections(unit, [incident_id])
    if incident_id not in corrections:
        return None
    if (cause := corrections[incident_id].cause) is None:
        return GroundTruth(service=None)
    return GroundTruth(service=cause.service, kinds=() if cause.fault == "unknown" else (cause.fault,))


def _ground_truth(label: CauseLabel) -> GroundTruth:
    """Return a ground truth that accepts each of the label's faults. If one kind is open, it accepts any kind."""
    other_kinds = [each.fault for each in label.other_faults]
    is_kind_open = not label.kinds or "unknown" in other_kinds
    kinds = () if is_kind_open else tuple(dict.fromkeys((*label.kinds, *other_kinds)))
    return GroundTruth(service=label.service, also_right=label.services[1:], kinds=kinds)


def _diagnosed_at(record: IncidentRecord, which: Literal["first", "last"]) -> datetime:
    """Return the start time of the first or last diagnosis. That diagnosis read telemetry up to this time."""
    made = record.of_kind("diagnosis.made")
    if not made:
        raise NotExportable("This incident has not been diagnosed yet. Wait for that, or give a time with --at.")
    diagnosis = made[0 if which == "first" else -1]
    earlier = IncidentRecord(record.incident, tuple(e for e in record.events if e.sequence < diagnosis.sequence))
    return (earlier.stage_event("stage.started", "diagnose") or diagnosis).occurred_at


def _firing_then(record: IncidentRecord, at: datetime) -> list[Alert]:
    """Return the alerts that were firing at the time `at`.

    They are read from the ledger, because an alert's database row holds only its latest state.
    """
    known: dict[str, Alert] = {}
    for event in record.of_kind("alert.grouped", "alert.resent", "alert.resolved", "alert.expired", "alert.moved"):
        if event.occurred_at > at:
            continue
        fingerprint = str(event.payload.get("fingerprint"))
        if "alert" in event.payload:
            known[fingerprint] = Alert.model_validate(event.payload["alert"])
        elif fingerprint in known:
            stated = {key: event.payload[key] for key in ("starts_at", "severity") if key in event.payload}
            status = "firing" if event.kind == "alert.resent" else "resolved"
            known[fingerprint] = Alert.model_validate(dict(known[fingerprint]) | stated | {"status": status})
    return [alert for alert in known.values() if alert.status == "firing"]


def _signals(observations: Observations) -> bool:
    return any(alert.series is not None and alert.series.values.size for alert in observations.alerts)


def _why_nothing(environment: Environment, observations: Observations) -> str:
    if not has_telemetry(environment):
        return "No source of metrics, logs or traces is connected. Run the command with the settings of the server."
    window = observations.window
    gaps = (gap for gap in observations.gaps if gap.signal in ("cluster", "metrics"))
    failed = "".join(f" Reason: {gap.reason}; {gap.remedy}." for gap in gaps)
    return f"The sources returned no metrics, logs or traces from {_utc(window.start)} to {_utc(window.end)}." + (
        failed or " The data was deleted or never collected. Export incidents before their data is deleted."
    )


def _case_alert(first: AlertSignal, alerts: Sequence[Alert]) -> CaseAlert:
    return CaseAlert(
        service=first.service,
        metric=first.metrics[0] if first.metrics else "",
        threshold=first.threshold,
        fired_at=first.fired_at,
        severity=next((alert.severity for alert in alerts if alert.name == first.name), ""),
        summary=first.text.partition("\n")[0] or first.name,
        other=(("alertname", first.name),),
    )


def _utc(moment: datetime) -> str:
    return f"{moment:%Y-%m-%d %H:%M:%S} UTC"
