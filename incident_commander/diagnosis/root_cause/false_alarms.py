"""Recognises alerts that show no problem for users: a health check, an exporter or a threshold that is misleading."""

import re
from dataclasses import dataclass, replace

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind, Hypothesis
from incident_commander.core.texts.title_limit import choose_fitting_title

from ..meaning.lexicon import split_metric_name
from ..meaning.metric_kinds import infer_metric_meaning
from ..meaning.observation_kinds import HOST_CHANGES, UNLINKED_CHANGE, get_observation_kind
from ..observations import Observation
from ..observations.observation import MIN_SIGNIFICANT_STRENGTH
from ..observations.user_impact import UsersServed, find_users_served, is_impact_on_requests
from ..words import quote_log_message
from .alerts import ReadAlert
from .context import CauseContext
from .incident_reading import IncidentReading
from .report.headline import DiagnosisStatement, build_hypothesis_statement, quote_first_alert
from .requirements import has_evidence_for
from .resources import measure_own_exhaustion

_MIN_PROBLEM_STRENGTH = 0.4
"""The strength at which an observation shows a real problem. Plain slowness or a restart stays below it."""
_MIN_RISKY_EXHAUSTION = 0.8
"""How clearly a resource must be running out, in [0, 1], to be a risk although requests still succeed."""
_OUTAGE_SPREADS_SECONDS = 90.0
"""The time within which the callers of a service show errors if it is really down."""
_MAX_ALERT_NAME_LENGTH = 80

_FELT_BY_USERS: frozenset[FaultKind] = frozenset(
    (
        "unknown",
        "bad_config",
        "bad_deploy",
        "authentication_failure",
        "overload",
        "slow_queries",
        "lock_contention",
        "cache_failure",
        "network_fault",
        "dependency_failure",
    )
)
"""The faults that do harm only by failing or delaying requests. Any other is a risk even while requests succeed."""
_RISKS_WITHOUT_FAULT = frozenset(("replication", "stale_lock", "handshake", "read_only", "no_quorum", "port_closed"))
"""The kinds of observation that are such risks although their kind of fault does not say so."""
_HEALTH_CHECK = re.compile(r"\b(?:probe|blackbox|health ?checks?|healthz?|unhealthy|synthetics?|canary|uptime)\b")


@dataclass(frozen=True, slots=True)
class FalseAlarm:
    """Why the alerts are misleading, and what to check, as a sentence."""

    statement: DiagnosisStatement
    next_step: str


def find_false_alarm(context: CauseContext, top: Hypothesis | None) -> FalseAlarm | None:
    """Return why the alerts do not show a problem for users, or None if they may.

    Args:
        top: The most probable cause, which is quoted as a lead if real requests succeed.
    """
    reading, ends = context.reading, context.walk.ends
    if not reading.alerts:
        return None
    served = _find_covering_requests(reading)
    # A change may have locked out only the exporter.
    if all(state.main.kind in HOST_CHANGES for state in ends):
        wrong_threshold = None if ends else _wrong_threshold(reading, served)
        if false_alarm := wrong_threshold or _lost_exporter(reading, served):
            return false_alarm
    if served is None or _has_risk(top, served, context):
        return None
    return _only_monitoring_fails(top, served, context)


def _find_covering_requests(reading: IncidentReading) -> UsersServed | None:
    """Return the evidence that real requests succeed, if those requests depend on every service that has an alert."""
    components = reading.components
    served = find_users_served(reading.observations, reading.telemetry, reading.period, components)
    if served is None:
        return None
    covered = served.services.union(components.machines, *map(reading.graph.dependencies, served.services))
    uncovered = reading.alerted - covered
    # A probed site, such as shop.example.com, is served by one of the entry points.
    return served if all(components.may_forward_to(name) & served.services for name in uncovered) else None


def _wrong_threshold(reading: IncidentReading, served: UsersServed | None) -> FalseAlarm | None:
    if not all(alert.is_steady for alert in reading.alerts):
        return None
    rule = quote_log_message(reading.alerts[0].alert.name, _MAX_ALERT_NAME_LENGTH)
    title = "the threshold of the alert rule may be wrong"
    return FalseAlarm(
        _build_statement(
            f"requests succeed, and {title}" if served else title,
            served,
            f"the value that the rule {rule} watches has not changed",
        ),
        "Check the alert's threshold. Nothing explains the alert, and the value that it watches has not changed.",
    )


def _lost_exporter(reading: IncidentReading, served: UsersServed | None) -> FalseAlarm | None:
    lost_contacts = [each for each in reading.observations if _is_lost_contact(each, reading)]
    has_other_alerts = bool(reading.alerted - {each.about for each in lost_contacts})
    has_other_problems = any(
        each.kind not in ("error", *HOST_CHANGES)
        and each.strength >= _MIN_PROBLEM_STRENGTH
        and each not in lost_contacts
        for each in reading.observations
    )
    if not lost_contacts or has_other_alerts or has_other_problems:
        return None
    denied_logins = [each for each in reading.observations if each.kind == "monitoring_denied"]
    cited = denied_logins[0] if denied_logins else replace(lost_contacts[0], kind="unmonitored")
    if served or _are_no_failures_measured(reading):
        title = f"users seem unaffected, but {cited.claim}"
    else:
        title = f"{cited.claim}; the impact is unknown"
    own = (observation for observation in reading.observations if observation.about == cited.about)
    quoted_kinds = HOST_CHANGES if denied_logins else HOST_CHANGES | {UNLINKED_CHANGE}  # It is a lead for the reason.
    changes = [observation.what for observation in own if observation.kind in quoted_kinds]
    return FalseAlarm(
        _build_statement(choose_fitting_title(title, "the alert may be misleading"), served, cited.what, *changes[:1]),
        "Check that the service and its exporter are running, and that the exporter can reach it and log in.",
    )


def _is_lost_contact(observation: Observation, reading: IncidentReading) -> bool:
    """Return whether only its monitoring says that a component is down, while it or its callers go on working."""
    if observation.kind == "unmonitored":
        return True
    if observation.kind != "down" or reading.period.now - observation.since <= _OUTAGE_SPREADS_SECONDS:
        return False
    return not reading.defects and not has_evidence_for("service_down", observation.about, reading)


def _are_no_failures_measured(reading: IncidentReading) -> bool:
    """Return whether the errors of requests or the success of a probe are measured, and show no failure."""
    is_measured = any(
        series.metric.startswith("probe_success") or infer_metric_meaning(series.metric, series.unit).kind == "errors"
        for series in reading.telemetry.metrics
    )
    failures = (failure for failure in reading.observations if failure.kind == "failing")
    return is_measured and not any(map(is_impact_on_requests, failures))


def _has_risk(top: Hypothesis | None, served: UsersServed, context: CauseContext) -> bool:
    """Return whether there is a problem that successful requests do not disprove, such as a full disk."""
    reading = context.reading
    if any(defect.explains_alert is not False and not defect.is_latent for defect in reading.defects):
        return True
    if top is not None and top.fault not in (*_FELT_BY_USERS, "service_down"):
        return True
    if any(measure_own_exhaustion(deviation) >= _MIN_RISKY_EXHAUSTION for deviation in reading.abnormal):
        return True
    if any(_is_risk(observation, reading) for observation in reading.observations):
        return True
    # The measured requests say nothing about what a response contains, or about a fault in background work.
    ends = [state.main for state in context.walk.ends]
    kinds = {seen.kind for seen in reading.observations if seen.strength >= MIN_SIGNIFICANT_STRENGTH}
    if "unexpected_content" in kinds and (ends or kinds - HOST_CHANGES - {"unexpected_content", UNLINKED_CHANGE}):
        return True
    return any(main.kind not in HOST_CHANGES and not _would_be_noticed(main.about, served, reading) for main in ends)


def _is_risk(observation: Observation, reading: IncidentReading) -> bool:
    if observation.strength < _MIN_PROBLEM_STRENGTH or _is_lost_contact(observation, reading):
        return False
    faults = get_observation_kind(observation.kind).faults
    return observation.kind in _RISKS_WITHOUT_FAULT or not _FELT_BY_USERS.issuperset(faults)


def _would_be_noticed(component: ServiceName, served: UsersServed, reading: IncidentReading) -> bool:
    """Return whether the measured requests would fail if a component did, because nothing else is known to use it."""
    callers = reading.graph.callers.get(component, frozenset())
    return component in served.services or (
        component in reading.alerted and bool(callers) and callers <= served.services
    )


def _only_monitoring_fails(top: Hypothesis | None, served: UsersServed, context: CauseContext) -> FalseAlarm | None:
    alerts = context.reading.alerts
    claims = [_describe_monitoring_alert(alert) for alert in alerts]
    if not all(claims):
        return None
    title = choose_fitting_title(f"requests succeed, but {claims[0]}", "requests succeed, but an alert is firing")
    quotations = list(quote_first_alert(context))
    lead = build_hypothesis_statement(top, context) if top else DiagnosisStatement()
    if lead.quotations and lead.quotations[0].lower() not in alerts[0].sentence.lower():
        quotations.append(f"it is possible but unconfirmed that {lead.title}: {lead.quotations[0]}")
    return FalseAlarm(
        _build_statement(title, served, *quotations),
        "Check what the alert measures, and whether its check or its threshold is still right. "
        "The status codes of real requests show no problem.",
    )


def _describe_monitoring_alert(alert: ReadAlert) -> str:
    """Say what a health check, an exporter or a threshold reports. Return "" for an alert about anything else."""
    signal = alert.alert
    subject = signal.service or "a target"
    kinds = {infer_metric_meaning(metric).kind for metric in signal.metrics if not metric.startswith("probe_")}
    if alert.fault not in ("unknown", "service_down", "overload") or kinds & {"errors", "latency"}:
        return ""
    if _HEALTH_CHECK.search(" ".join(split_metric_name(" ".join((signal.name, *signal.metrics))))):
        return f"a health check of {subject} fails"
    if alert.fault == "service_down":
        return f"monitoring reports {subject} as down"
    is_about_load = alert.fault == "overload" or (kinds == {"traffic"} and signal.direction == "above")
    return f"the load of {subject} crossed an alert's threshold" if is_about_load else ""


def _build_statement(title: str, served: UsersServed | None, *evidence: str) -> DiagnosisStatement:
    quotations = (served.what, *evidence) if served else evidence
    return DiagnosisStatement(title, quotations, f"{title}: {', and '.join(quotations)}")
