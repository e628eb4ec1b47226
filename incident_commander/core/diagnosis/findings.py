"""Defines the results of an analysis: anomalies, evidence, hypotheses, the diagnosis and predictions."""

from decimal import Decimal
from typing import Literal

from pydantic import Field

from ..aws.late_records import LateRecords
from ..base import Digest, ServiceName, UtcDatetime, Value
from ..fixes.action_names import ActionName
from ..marks import has_kind, mark_text
from ..provenance import Provenance
from ..telemetry import Change, Gap, Signal
from .fault_kinds import FaultKind as FaultKind

Verdict = Literal["confirmed", "likely", "inconclusive"]
Remediation = Literal[
    "rollback", "roll-forward", "config-revert", "scale", "failover", "reschedule",
    "rotate-cert", "purge-bad-data", "escalate-upstream", "feature-flag-disable",
]  # fmt: skip
"""The categories of remediation that the public RootCauseBench benchmark uses."""
Probability = float


class Anomaly(Value):
    """A metric that left its normal range.

    Attributes:
        score: How unusual the metric is, from 0 to 1.
        direction: Whether the metric moved `up` or `down` from its baseline.
        onset: When the metric left its normal range.
        baseline: The usual value before the onset, in `unit`.
        observed: The most extreme value since the onset, in `unit`.
        ongoing: Whether the metric was still abnormal at the end of the window.
    """

    service: ServiceName
    metric: str
    unit: str
    score: float = Field(ge=0, le=1)
    direction: Literal["up", "down"]
    onset: UtcDatetime
    baseline: float
    observed: float
    ongoing: bool


class Evidence(Value):
    """One observation that supports or contradicts a statement.

    Attributes:
        signal: The kind of telemetry that the observation comes from.
        what: The observation as a sentence that includes the measured values.
        weight: The natural logarithm of the likelihood ratio. A positive weight supports the statement, and a negative
            one contradicts it.
        rule: The evidence rule that produced the observation. Empty if the evidence comes from past incidents or
            language models, or if an earlier release stored the diagnosis.
        strength: How clearly the rule applies. `weight` is the strength multiplied by the rule's weight.
    """

    signal: Signal
    what: str
    when: UtcDatetime
    service: ServiceName | None = None
    weight: float
    provenance: Provenance
    rule: str = Field(default="", exclude_if=lambda name: not name)
    strength: float | None = Field(default=None, exclude_if=lambda value: value is None)

    def reference(self) -> Digest:
        """Return a stable ID for this evidence, which ballots use to cite it."""
        return self.content_digest()


class DefectFix(Value):
    """The action of the catalogue that removes a defect in an AWS account or on a host.

    Attributes:
        resource: The ARN of the resource to act on. For an event source mapping, it is the mapping's UUID. For a
            defect on a host, it is the host's name.
        setting: For a setting in AWS, its name in AWS's API. A setting of a part of the resource, such
            as an index, is written as `part.Name`. For `restore_file`, it is the file's path, and `previous` and
            `current` are the host probe's names for its versions. For `runbook` on a host, it is the runbook's name,
            `previous` is the service's name on the host, and `current` has the values of the parameters. For
            `raise_limit`, `previous` is the path of the file.
        previous: The value to restore. It comes from AWS's API or from an earlier reading, never from a received event.
            For `change_resource`, it is the new value.
        current: The value that the setting has now.
    """

    action: ActionName
    resource: str
    setting: str = ""
    previous: str = ""
    current: str = ""


class Defect(Value):
    """A problem that currently exists in a Kubernetes cluster, an AWS account or a host. Its texts are untrusted.

    Attributes:
        service: The service that the defect is attributed to, or the name of the failed node or control plane.
        check: The evidence rule that found the defect.
        account: The AWS account and region. It is empty for a defect in a cluster.
        object: The object that has to be corrected, written as `Kind namespace/name` or as the type and name of an AWS
            resource.
        title: A clause of at most 12 words that names the service or resource and says what is wrong. It is empty in
            defects that earlier versions stored.
        what: A one-sentence description of the defect.
        fix: A one-sentence description of what a person should do.
        command: A shell command that applies the fix or shows the information needed for it. It is never run
            automatically.
        affected: The services whose pods or requests fail because of the defect.
        rollout: The reference of the rollout that introduced the defect. It is set only if a rollback would fix the
            defect.
        change: The reference of the change in an AWS account or on a host that introduced the defect, if it is known.
        cures: The actions that would remove a defect in an AWS account or on a host, the most direct one first.
        host: The name of the host, for a defect that its host probe shows.
    """

    service: ServiceName
    fault: FaultKind
    check: str
    cluster: str = ""
    object: str
    title: str = Field(default="", exclude_if=lambda title: not title)
    what: str
    fix: str
    command: str = ""
    since: UtcDatetime
    affected: tuple[ServiceName, ...] = ()
    rollout: str = ""
    account: str = Field(default="", exclude_if=lambda name: not name)
    change: str = Field(default="", exclude_if=lambda reference: not reference)
    cures: tuple[DefectFix, ...] = Field(default=(), exclude_if=lambda cures: not cures)
    host: str = Field(default="", exclude_if=lambda name: not name)

    @property
    def is_in_cluster(self) -> bool:
        """Whether it is in Kubernetes. A cluster may have no name, so `cluster` does not tell."""
        return not (self.account or self.host)

    @property
    def affected_places(self) -> tuple[str, ...]:
        """The services that it affects, and its host if it has one."""
        return tuple(filter(None, (self.host, *self.affected)))

    @property
    def check_in_place(self) -> str:
        """Its check with its host, which stay the same if the defect comes back."""
        return f"{self.check} {self.host}"

    @property
    def only_advises(self) -> bool:
        """Whether it merely tells a person what to do on a host, so that the usual actions for its fault still apply.

        For example, a volume can be enlarged although the host probe deletes no files.
        """
        return bool(self.host) and not self.cures and not self.change


class Hypothesis(Value):
    """One possible root cause with the evidence for and against it.

    Attributes:
        onset: When the problems of the service began.
        defect: The defect behind this cause, including its fix. None if no cluster or AWS account shows one.
        title: What the hypothesis states, in at most 12 words. Only the first hypothesis of a diagnosis has a title.
    """

    rank: int = Field(ge=1)
    service: ServiceName
    fault: FaultKind
    change: str | None = None
    onset: UtcDatetime | None = None
    probability: Probability = Field(ge=0, le=1)
    evidence: tuple[Evidence, ...] = ()
    against: tuple[Evidence, ...] = ()
    defect: Defect | None = Field(default=None, exclude_if=lambda defect: defect is None)
    title: str = Field(default="", exclude_if=lambda title: not title)


class ReviewedChange(Value):
    """The verdict on whether a change caused a service's problems, with a one-sentence reason.

    Attributes:
        service: The service that the change was deployed to, as determined from a deployment or from the changed file
            paths. None if it is unknown.
        does: The effect of the change at run time, as a phrase that completes the sentence "It ...". Empty if the
            content of the change was not analysed.
    """

    change: Change
    service: ServiceName | None
    convicted: bool
    reason: str
    does: str = ""


class Location(Value):
    """The faulty service, the kind of fault and its start time. Each of the three is estimated separately.

    Attributes:
        verdict: How certain it is that this service is at fault, regardless of the kind of fault.
        probability: The probability that the cause is in this service.
        fault: The most likely kind of fault in this service.
        fault_probability: The probability of that kind of fault, given that this service is at fault.
        since: When the problems of the service began.
    """

    service: ServiceName
    verdict: Verdict
    probability: Probability = Field(ge=0, le=1)
    fault: FaultKind
    fault_probability: Probability = Field(ge=0, le=1)
    since: UtcDatetime | None = None


class ChangedMetric(Value):
    """A metric of a suspected service whose values changed when the problem began.

    Attributes:
        instance: The instance that the metric belongs to. Empty if it covers the whole service.
        help: The exporter's description of the metric. This is untrusted input.
        before: The median before the problem began, in `unit`.
        after: The median since the problem began, in `unit`.
        score: The size of the change, as a multiple of the interquartile range of the earlier values.
    """

    service: ServiceName
    metric: str
    instance: str = ""
    help: str = ""
    unit: str = ""
    before: float
    after: float
    score: float


class Diagnosis(Value):
    """The ranked hypotheses about the cause of an incident.

    If the verdict is `inconclusive`, no hypothesis counts as the cause.

    Attributes:
        location: The faulty service, the kind of fault and its start time. None if nothing is suspected.
        first_failing: The service of the most probable cause, where the failure is taken to have begun.
        blast_radius: The services that are affected by the failure, nearest first.
        next_question: What a responder should check next.
        also_changed: The suspected services' metrics that changed most when the problem began. The clearest change
            comes first.
        side_notes: Defects in the clusters and AWS accounts that do not explain the alerts.
        has_path: Whether the leading hypothesis is in an alerting service, or has an observed link to one.
        headline: The observation that the diagnosis rests on, as a clause that names the component. If no cause is
            suspected, it may say why the alert is misleading. It may quote untrusted input, and may be empty.
        title: The result as a clause of at most 12 words, such as `orders-db is read-only and refuses writes`. An
            inconclusive diagnosis has a title too. It is empty if an earlier version stored the diagnosis.
        quotations: Up to three measurements, log lines or changes that the title rests on, as clauses. They may quote
            untrusted input.
        late_records: The records of an AWS account that may still arrive and change the result.
    """

    verdict: Verdict
    hypotheses: tuple[Hypothesis, ...] = ()
    first_failing: ServiceName | None = None
    blast_radius: tuple[ServiceName, ...] = ()
    gaps: tuple[Gap, ...] = ()
    next_question: str = ""
    location: Location | None = None
    also_changed: tuple[ChangedMetric, ...] = Field(default=(), exclude_if=lambda changed: not changed)
    side_notes: tuple[Defect, ...] = Field(default=(), exclude_if=lambda notes: not notes)
    has_path: bool = Field(default=True, exclude_if=lambda has_path: has_path)
    headline: str = Field(default="", exclude_if=lambda text: not text)
    title: str = Field(default="", exclude_if=lambda title: not title)
    quotations: tuple[str, ...] = Field(default=(), exclude_if=lambda quotations: not quotations)
    late_records: LateRecords | None = Field(default=None, exclude_if=lambda late: late is None)

    @property
    def shown_gaps(self) -> tuple[Gap, ...]:
        """What could not be read, followed by what may not have arrived yet. The latter does not lower confidence."""
        late = self.late_records.gap if self.late_records else None
        return (*self.gaps, late) if late else self.gaps

    @property
    def cause(self) -> Hypothesis | None:
        """The most likely hypothesis, or None if the verdict is inconclusive."""
        return self.hypotheses[0] if self.hypotheses and self.verdict != "inconclusive" else None

    @property
    def defect(self) -> Defect | None:
        """The defect in a cluster or an AWS account that caused the incident, if the cause is such a defect."""
        return self.cause.defect if self.cause else None

    @property
    def affected(self) -> tuple[ServiceName, ...]:
        """The services that the defect affects, followed by the other services in the blast radius."""
        return tuple(dict.fromkeys((*(self.defect.affected if self.defect else ()), *self.blast_radius)))

    @property
    def place(self) -> Location | None:
        """The location of the fault, if the faulty service is known but the cause is not. Otherwise None."""
        known = self.location is not None and self.location.verdict != "inconclusive"
        return self.location if known and self.cause is None else None


NOT_RECOVERED = mark_text("continuing", "It has not recovered.")
"""The sentence in the basis of a prediction that a symptom will continue."""


class Prediction(Value):
    """A prediction that a metric will cross a threshold if nobody acts.

    The service's metric is expected to cross `threshold` before the time in `by`. The threshold is given in `unit`.

    Attributes:
        usd_per_minute: The cost of the incident per minute after the threshold is crossed, or None if unknown.
        basis: The observation that the prediction was computed from.
        earliest, latest: The 80 % interval for the time of the crossing. Both are None if no trend was extrapolated.
            `latest` is also None if the trend may never reach the threshold.
    """

    service: ServiceName
    metric: str
    unit: str
    direction: Literal["above", "below"]
    threshold: float
    by: UtcDatetime
    probability: Probability = Field(ge=0, le=1)
    usd_per_minute: Decimal | None
    basis: str
    earliest: UtcDatetime | None = None
    latest: UtcDatetime | None = None

    @property
    def was_already_true(self) -> bool:
        """Whether the metric had already crossed the threshold when the prediction was made."""
        return self.earliest is None and has_kind(self.basis, "continuing")

    def reference(self) -> Digest:
        """Return a stable ID for this prediction. The prediction's outcome is recorded under this ID."""
        return self.content_digest()


class PredictionOutcome(Value):
    """Whether a prediction came true. The outcome is `unscored` if an action made that impossible to determine."""

    prediction: Digest
    outcome: Literal["hit", "miss", "unscored"]
    reason: str


class Impact(Value):
    """The current impact of an incident on customers.

    Attributes:
        failed_share: The fraction of customer requests that fail or are too slow, from 0 to 1.
        usd_per_minute: The cost of those requests, or None if no business data is configured.
        provenance: The source of the cost. Its kind is `assumed`, and it cites the document that the prices come from.
    """

    failed_share: float = Field(ge=0, le=1)
    requests_per_second: float = Field(ge=0)
    usd_per_minute: Decimal | None
    provenance: Provenance
