"""Turns a database's own reports of events, waits, SQL, locks and storage into evidence."""

from collections.abc import Collection, Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Evidence, Hypothesis
from incident_commander.core.provenance import Provenance
from incident_commander.core.telemetry import DATABASE_FINDING, LogRecord, Observations
from incident_commander.core.texts.wording import add_full_stop

_MAX_FINDINGS = 8
"""The number of findings that are added to one hypothesis. More would bury the evidence that has weight."""


def add_database_findings(
    hypotheses: Sequence[Hypothesis], telemetry: Observations, alerting: Collection[ServiceName]
) -> tuple[Hypothesis, ...]:
    """Attach the databases' self-reported findings to the hypotheses as evidence with zero weight.

    All findings of a suspected or alerting database are added. If a database is merely called by the suspected service,
    only its warnings are added.
    """
    findings = sorted(filter(_is_finding, telemetry.logs), key=_display_order)
    return tuple(_with_findings(hypothesis, findings, telemetry, alerting) for hypothesis in hypotheses)


def describe_database_finding(record: LogRecord) -> str:
    """Format a database finding and its details as a sentence."""
    detail = dict(record.attributes).get("detail")
    return add_full_stop(f"{record.message}: {detail}" if detail else record.message)


def _is_finding(record: LogRecord) -> bool:
    return any(name == DATABASE_FINDING for name, _ in record.attributes)


def _display_order(finding: LogRecord) -> tuple[bool, bool, float]:
    """Sort warnings first, then measurements before events, and then the latest first."""
    is_event = (DATABASE_FINDING, "event") in finding.attributes
    return finding.level != "WARN", is_event, -finding.at.timestamp()


def _with_findings(
    hypothesis: Hypothesis, findings: Sequence[LogRecord], telemetry: Observations, alerting: Collection[ServiceName]
) -> Hypothesis:
    suspects = {hypothesis.service, *(alerting if hypothesis.rank == 1 else ())}
    dependencies = telemetry.topology.callees(hypothesis.service)
    added = []
    for finding in findings:
        is_relevant = finding.service in suspects or (finding.service in dependencies and finding.level == "WARN")
        if is_relevant and not any(
            describe_database_finding(finding) in evidence.what for evidence in hypothesis.evidence
        ):
            added.append(_as_evidence(finding, telemetry.provenance))
    return hypothesis.model_copy(update={"evidence": (*hypothesis.evidence, *added[:_MAX_FINDINGS])})


def _as_evidence(finding: LogRecord, provenance: Provenance) -> Evidence:
    return Evidence(
        signal="logs",
        what=describe_database_finding(finding),
        when=finding.at,
        service=finding.service,
        weight=0.0,
        provenance=Provenance(kind=provenance.kind, source=finding.source or provenance.source),
    )
