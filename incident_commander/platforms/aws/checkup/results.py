"""Defines the results of checking the reads of an account, and the part of them that is safe to publish."""

from collections.abc import Sequence
from importlib.metadata import version
from typing import Literal

from incident_commander.core.aws.metric_periods import MAX_DELAY_SECONDS
from incident_commander.core.base import JsonObject, Value
from incident_commander.core.release import RELEASE

Outcome = Literal["passed", "denied", "skipped", "unexpected"]
Mismatch = Literal[
    "failed",
    "got no answer",
    "had no valid credentials",
    "gave an answer that cannot be parsed",
    "gave an answer that the code cannot handle",
    "is missing",
    "has an unexpected type or format",
    "has a value that this version of botocore does not know",
]
"""What was unexpected about a call or a field. It is a fixed text, so that it can never quote an answer."""


class CheckupFinding(Value):
    """Something unexpected about a call or, if `field` is set, about a field of its answer.

    Attributes:
        field: The path of the field. It has only names that the API or the code defines.
        detail: The message of the error. It may contain names and values.
    """

    mismatch: Mismatch
    field: str = ""
    detail: str = ""


class FieldCount(Value):
    """The type that the API specifies for a field, and the number of values that the answers had."""

    type: str
    count: int


class ReadCheck(Value):
    """The result for one kind of read.

    Attributes:
        call: The service and the operation, such as `sqs:ListQueues`.
        actions: The IAM actions to allow, if the read was denied.
        error_codes: The codes of AWS's errors. A code that neither the API nor the code defines is given as `other`.
        requests: The number of answers that were received, including errors and further pages.
        fields: The fields that the answers had, by their paths.
    """

    call: str
    outcome: Outcome
    findings: tuple[CheckupFinding, ...] = ()
    actions: tuple[str, ...] = ()
    error_codes: tuple[str, ...] = ()
    requests: int = 0
    fields: dict[str, FieldCount] = {}


class MetricTiming(Value):
    """How often and how late the values of a namespace's metrics arrive.

    Attributes:
        namespace: A namespace that a type of resource defines, or `other`.
        delay_seconds: The time since the latest period with a value ended.
    """

    namespace: str
    metrics: int
    periods_seconds: tuple[int, ...]
    delay_seconds: int

    @property
    def is_idle(self) -> bool:
        """Whether no value is recent. Just before a value arrives, the latest one is older by a whole period."""
        return self.delay_seconds > MAX_DELAY_SECONDS + max(self.periods_seconds)


class AccountCheck(Value):
    """The results for one account and region.

    Attributes:
        changes: The number of changes that the CloudTrail records turned into. Routine calls are no changes.
    """

    account: str
    reads: tuple[ReadCheck, ...]
    metrics: tuple[MetricTiming, ...] = ()
    changes: int = 0

    def with_outcome(self, outcome: Outcome) -> list[ReadCheck]:
        """Return the reads that had an outcome."""
        return [read for read in self.reads if read.outcome == outcome]

    @property
    def is_usable(self) -> bool:
        """Whether nothing was unexpected, and something can be read. Reading the identity needs no permission."""
        passed = [read for read in self.with_outcome("passed") if not read.call.startswith("sts:")]
        return bool(passed) and not self.with_outcome("unexpected")


def build_checkup_bug_report(accounts: Sequence[AccountCheck]) -> JsonObject:
    """Return the results without anything that identifies an account or comes from its content.

    Each field is listed here by name, so that a new field of the results is not published by accident.
    """
    return {
        "version": RELEASE.version,
        "botocore": version("botocore"),
        "accounts": [
            {
                "reads": [_published_read(read) for read in account.reads],
                "metrics": [_published_timing(timing) for timing in account.metrics],
                "changes": account.changes,
            }
            for account in accounts
        ],
    }


def _published_read(read: ReadCheck) -> JsonObject:
    return {
        "call": read.call,
        "outcome": read.outcome,
        "requests": read.requests,
        "error_codes": list(read.error_codes),
        "findings": [{"field": finding.field, "mismatch": finding.mismatch} for finding in read.findings],
        "fields": {path: {"type": field.type, "count": field.count} for path, field in read.fields.items()},
    }


def _published_timing(timing: MetricTiming) -> JsonObject:
    return {
        "namespace": timing.namespace,
        "metrics": timing.metrics,
        "periods_seconds": list(timing.periods_seconds),
        "delay_seconds": timing.delay_seconds,
    }
