"""Describes the problem against which changes are assessed."""

from dataclasses import dataclass, field

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Observations

from ..anomalies.deviations import Deviation
from ..call_graph import CallGraph
from ..first_symptoms import FirstSymptoms
from ..observations import Observation
from .releases.judging import JudgedRelease

SLACK_SECONDS = 90.0
"""Events that are at most this far apart count as simultaneous, because metrics are sampled and clocks differ."""
PROMPT_SECONDS = 360.0
"""A problem that begins within this time after a change follows it promptly, allowing for the time of a rollout."""
SOON_SECONDS = 1200.0
"""Until this time after a change, the delay of a problem is no evidence against the change."""
LATE_SECONDS = 2700.0
"""After this time, a change is a plausible cause only if its effect builds up gradually."""
_MAX_ROUTINE_ERROR_GROWTH = 2
"""An error is routine unless it is logged more than this many times as often as usual."""


@dataclass(frozen=True, slots=True)
class AssessedProblem:
    """The problem against which changes are assessed.

    Attributes:
        symptoms: The observations that a change has to explain. Each of them has a topic.
        service: The service in which the problem starts.
        error_text: The text of error logs, failed spans and stack traces, in lower case.
        normal_text: The text of normal logs and spans, including logs from before the problem, in lower case.
        other_cause_strength: How well causes other than changes explain the problem, in [0, 1].
        onset: When the service left its normal range, in seconds since the epoch.
        now: The time of the analysis, in seconds since the epoch.
        releases: The measured evidence about releases, most likely cause first.
        deviations: The metrics that left their normal range, with their values before and after.
    """

    symptoms: tuple[Observation, ...]
    service: ServiceName
    graph: CallGraph
    error_text: str
    normal_text: str
    other_cause_strength: float
    onset: float
    now: float
    releases: tuple[JudgedRelease, ...] = ()
    first_symptoms: FirstSymptoms = field(default_factory=FirstSymptoms)
    deviations: tuple[Deviation, ...] = ()

    def errors_mention(self, text: str) -> bool:
        """Return whether a text appears in the errors, but not in normal logs and spans."""
        text = text.lower()
        return text in self.error_text and text not in self.normal_text


def collect_error_and_normal_text(telemetry: Observations, since: float) -> tuple[str, str]:
    """Return the text of error logs and failed spans since a given time, and the text of all other logs and spans."""
    error_lines: list[str] = []
    normal_lines: list[str] = []
    for record in telemetry.logs:
        if record.at.timestamp() < since - SLACK_SECONDS or record.level in ("DEBUG", "INFO"):
            normal_lines.append(record.message)
        else:
            fields = " ".join(value for name, value in record.attributes if "trace" not in name)
            error_lines.append(f"{record.message} {fields}")
    for summary in telemetry.log_summaries:
        if summary.bad and summary.count > _MAX_ROUTINE_ERROR_GROWTH * summary.usual:
            error_lines.append(summary.template)
    for span in telemetry.traces:
        attributes = " ".join(value for _, value in span.attributes)
        lines = error_lines if span.error else normal_lines
        lines.append(f"{span.name} {attributes}")
    return _searchable(error_lines), _searchable(normal_lines)


def _searchable(lines: list[str]) -> str:
    return "\n".join(dict.fromkeys(lines)).lower()
