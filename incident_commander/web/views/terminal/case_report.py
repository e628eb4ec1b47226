"""Diagnoses a recorded incident from a folder and reports the result as JSON."""

import time
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from incident_commander.core.base import ServiceName, UtcDatetime, Value
from incident_commander.core.diagnosis.findings import (
    ChangedMetric,
    Defect,
    Evidence,
    FaultKind,
    Hypothesis,
    Impact,
    Location,
    Remediation,
    Verdict,
)
from incident_commander.core.telemetry import Change, Gap, Observations, Signal
from incident_commander.fixes.agents.diagnosis import DiagnosisFindings, diagnose_from_telemetry
from incident_commander.telemetry.case_folder import CaseFolder, read_case
from incident_commander.telemetry.case_folder.moment import cut_at_diagnosis_time

NO_COMMIT = "none"


class ReportedEvidence(Value):
    """One observation.

    `weight` is its natural log-likelihood ratio, which is negative for evidence against the cause.
    """

    signal: Signal
    what: str
    when: UtcDatetime
    weight: float


class ReportedHypothesis(Value):
    """One possible cause. `commit` is the SHA of the responsible commit, or `none`.

    Attributes:
        defect: What exactly is wrong in a cluster, an AWS account or a host, and how to fix it.
    """

    rank: int
    service: ServiceName
    fault: FaultKind
    commit: str
    probability: float
    evidence: tuple[ReportedEvidence, ...]
    against: tuple[ReportedEvidence, ...]
    defect: Defect | None = None


class CaseReport(Value):
    """The output of `diagnose --json`. `seconds` is the time taken to read and diagnose the case."""

    verdict: Verdict
    hypotheses: tuple[ReportedHypothesis, ...]
    first_failing_service: ServiceName | None
    blast_radius: tuple[ServiceName, ...]
    remediation: Remediation | None
    gaps: tuple[Gap, ...]
    seconds: float
    location: Location | None = None
    also_changed: tuple[ChangedMetric, ...] = ()
    side_notes: tuple[Defect, ...] = ()
    title: str = ""
    quotations: tuple[str, ...] = ()
    headline: str = ""
    next_step: str = ""


@dataclass(frozen=True, slots=True)
class DiagnosedCase:
    """A case with its diagnosis. `seconds` is the time taken to read and diagnose the case."""

    case: CaseFolder
    findings: DiagnosisFindings
    seconds: float

    def report(self) -> CaseReport:
        """Return the report for `--json`."""
        diagnosis = self.findings.diagnosis
        commits = index_commits_by_reference(self.case.observations.changes)
        return CaseReport(
            verdict=diagnosis.verdict,
            hypotheses=tuple(_build_reported_hypothesis(each, commits) for each in diagnosis.hypotheses),
            first_failing_service=diagnosis.first_failing,
            blast_radius=diagnosis.blast_radius,
            remediation=self.findings.remediation,
            gaps=diagnosis.gaps,
            seconds=round(self.seconds, 3),
            location=diagnosis.location,
            also_changed=diagnosis.also_changed,
            side_notes=diagnosis.side_notes,
            title=diagnosis.title,
            quotations=diagnosis.quotations,
            headline=diagnosis.headline,
            next_step=diagnosis.next_question,
        )


def diagnose_folder(folder: Path) -> DiagnosedCase:
    """Read a case folder and rank its causes.

    Raises:
        CaseFolderError: The folder cannot be read; the message says why and what to do.
    """
    begun = time.perf_counter()
    case = read_case(folder)
    findings = diagnose_from_telemetry(*build_diagnosis_input(case))
    return DiagnosedCase(case, findings, time.perf_counter() - begun)


def build_diagnosis_input(case: CaseFolder) -> tuple[Observations, Mapping[ServiceName, datetime], Impact | None]:
    """Return the diagnosis input for a case. Both `diagnose FOLDER` and the benchmarks use this function."""
    return cut_at_diagnosis_time(case), case.alerting, case.impact


def index_commits_by_reference(changes: tuple[Change, ...]) -> dict[str, Change]:
    """Return the commits in `changes`, keyed by reference.

    If a deployment refers to a commit that is not among the changes, the deployment is returned in place of the commit.
    """
    deploys = {change.reference: change for change in changes if change.kind == "deploy"}
    return deploys | {change.reference: change for change in changes if change.kind == "commit"}


def _build_reported_hypothesis(hypothesis: Hypothesis, commits: Mapping[str, Change]) -> ReportedHypothesis:
    change = hypothesis.change
    return ReportedHypothesis(
        rank=hypothesis.rank,
        service=hypothesis.service,
        fault=hypothesis.fault,
        commit=change if change is not None and change in commits else NO_COMMIT,
        probability=hypothesis.probability,
        evidence=_evidence(hypothesis.evidence),
        against=_evidence(hypothesis.against),
        defect=hypothesis.defect,
    )


def _evidence(pieces: tuple[Evidence, ...]) -> tuple[ReportedEvidence, ...]:
    return tuple(
        ReportedEvidence(signal=each.signal, what=each.what, when=each.when, weight=each.weight) for each in pieces
    )
