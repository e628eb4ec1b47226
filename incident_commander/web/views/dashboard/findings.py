"""Summarises an agent's findings from an investigation in one sentence."""

from collections.abc import Callable
from typing import Literal, NamedTuple

from pydantic import TypeAdapter

from incident_commander.core.event import AgentRun, Update
from incident_commander.core.fixes.ballot import AgentName
from incident_commander.core.incident import Stage
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import FixState, Story
from incident_commander.core.telemetry import Gap, Signal
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.missing_data import describe_missing_data, partition_gaps
from incident_commander.incidents.event_text.words import describe_prediction

CardState = Literal["idle", "waiting", "working", "done", "incomplete", "failed", "quarantined", "warning"]

_GAPS = TypeAdapter(tuple[Gap, ...])
_SOURCES: dict[AgentName, tuple[Stage, tuple[Signal, ...]]] = {
    "detection": ("detect", ("metrics",)),
    "diagnosis": ("diagnose", ("metrics", "logs", "cluster", "account", "host", "changes", "traces", "topology")),
    "prediction": ("predict", ("metrics",)),
    "resolution": ("propose", ("cluster", "account", "host")),
}
"""The stage in which an agent reads telemetry, and the kinds of telemetry that its finding depends on."""
_PLATFORM_INPUTS = ("hosts", "Kubernetes objects", "AWS resources")
"""The inputs of an agent's run by which it can judge a fix without metrics."""
_STATE_OF_FIX: dict[FixState, CardState] = {
    "approve": "warning", "approved": "working", "running": "working", "undoing": "working",
    "recovering": "done", "fixed": "done", "not_needed": "idle",
}  # fmt: skip
"""How the resolution agent's card shows the state of the fix. In any other state, its work is incomplete."""


class AgentFinding(NamedTuple):
    """A one-sentence summary of what an agent found.

    Attributes:
        label: A few words that replace the name of the state, such as the reason why the work is incomplete.
        confidence: A score, such as `Score 97%`, or an empty string.
        setup: The setup step that the agent lacked, or an empty string.
        is_empty: Whether the agent looked and found nothing, which says nothing if it had no data.
        by_model: Whether the text is a model's conclusion.
    """

    text: str
    state: CardState = "done"
    label: str = ""
    confidence: str = ""
    setup: str = ""
    is_empty: bool = False
    by_model: bool = False


def summarise_agent_finding(name: AgentName, record: IncidentRecord, story: Story) -> AgentFinding | None:
    """Return an agent's finding, or the error from its last run. Return None if it has not worked on the incident."""
    runs = _runs(name, record)
    if runs and runs[-1].error:
        return AgentFinding(f"Its last run failed: {runs[-1].error}", "failed")
    finding = _READERS[name](record, story)
    if finding is None:
        return None
    if unread := _find_unread_source(name, record):
        return _add_unread_source(finding, unread)
    if finding.is_empty and runs and not runs[0].inputs.get("metric series"):
        return _explain_missing_metrics(name, finding, runs[0])
    return finding


def format_score(probability: float) -> str:
    """Return a probability as a card shows it. It is called a score, because it is not calibrated on a new system."""
    return f"Score {text.format_probability(probability)}"


def _explain_missing_metrics(name: AgentName, finding: AgentFinding, run: AgentRun) -> AgentFinding:
    """Say what an agent without metrics has to go by. It still votes if it has read the state of a platform."""
    platforms = [kind for kind in _PLATFORM_INPUTS if run.inputs.get(kind)]
    if name in _BLIND and platforms:
        basis = f"It has no metrics, so it judges fixes by the state of your {text.join_with_and(platforms)}."
        return AgentFinding(basis, "incomplete", "No metrics", setup="metrics")
    label = "No metrics" if platforms else "No data"
    return AgentFinding(_BLIND.get(name, finding.text), "incomplete", label, setup="metrics")


def _find_unread_source(name: AgentName, record: IncidentRecord) -> Gap | None:
    """Return the most important failure to read a connected source that an agent depends on."""
    if name not in _SOURCES:
        return None
    stage, signals = _SOURCES[name]
    finished = record.stage_event("stage.finished", stage)
    failures, _ = partition_gaps(_GAPS.validate_python(finished.payload.get("gaps", ())) if finished else ())
    return next((gap for gap in failures if gap.signal in signals), None)


def _add_unread_source(finding: AgentFinding, gap: Gap) -> AgentFinding:
    label = "Missing data"
    reason = text.format_clause_as_sentence(text.format_as_one_line(gap.reason))
    if finding.is_empty:
        return AgentFinding(reason, "incomplete", label)
    if finding.state != "done":
        return finding
    return AgentFinding(text.join_sentences(finding.text, reason), "incomplete", label, by_model=finding.by_model)


def _detection(record: IncidentRecord, _story: Story) -> AgentFinding | None:
    if record.latest("anomalies.detected") is None:
        return None
    if not (anomalies := record.anomalies):
        return AgentFinding("No abnormal metric was found.", is_empty=True)
    services = format_shortened_list(tuple(dict.fromkeys(each.service for each in anomalies)), 2)
    return AgentFinding(f"Found {text.format_count(len(anomalies), 'abnormal metric')} in {services}.")


def _diagnosis(record: IncidentRecord, story: Story) -> AgentFinding | None:
    cause, diagnosis = story.cause, record.diagnosis
    if cause.certainty is None and diagnosis is None:
        return None
    finding = AgentFinding(cause.headline, by_model=cause.found_by in ("model", "both"))
    if cause.certainty in (None, "suspected"):
        said = text.join_sentences(cause.headline, describe_missing_data(diagnosis))
        return finding._replace(text=said, state="incomplete", label="Not sure", is_empty=cause.certainty is None)
    # The score is that of the built-in checks, so it must not stand next to anybody else's cause.
    scored = diagnosis.cause if diagnosis and cause.found_by == "checks" else None
    if scored is None or scored.service != cause.service:
        return finding
    return finding._replace(confidence=format_score(scored.probability))


def _prediction(record: IncidentRecord, story: Story) -> AgentFinding | None:
    if (made := record.latest("predictions.made")) is None:
        return None
    if not (predictions := record.predictions):
        return AgentFinding("No further failure is predicted.", is_empty=True)
    first = max(predictions, key=lambda each: (not each.was_already_true, each.probability))
    outcome, score = describe_prediction(first), format_score(first.probability)
    if story.is_over or story.fix.state in ("recovering", "fixed"):
        return AgentFinding(f"Predicted earlier: {outcome}.", confidence=score)
    if first.was_already_true:
        return AgentFinding(f"Without a fix, this continues: {outcome}.", confidence=score)
    within = text.format_time_between(made.occurred_at, first.by)
    return AgentFinding(f"Without a fix: {outcome} within {within}.", confidence=score)


def _resolution(record: IncidentRecord, story: Story) -> AgentFinding | None:
    fix, has_proposed = story.fix, record.latest("plans.proposed") is not None
    if not has_proposed and not fix.description:
        return None
    if fix.state != "investigating":
        said = text.add_full_stop(fix.description) or fix.summary
        return AgentFinding(said, _STATE_OF_FIX.get(fix.state, "incomplete"), fix.label)
    if not (fixes := [plan for plan in record.plans if plan.action]):
        return AgentFinding("The agents have no fix to propose.", "incomplete", "No fix", is_empty=True)
    if len(fixes) == 1:
        return AgentFinding(f"Proposed: {text.describe_plan(fixes[0])}.")
    return AgentFinding(f"Proposed {len(fixes)} possible fixes.")


def _verification(_record: IncidentRecord, story: Story) -> AgentFinding | None:
    states = [check.state for check in story.fix.checks]
    if story.fix.state != "recovering" and not {"passed", "failed"} & set(states):
        return None
    passed = f"{states.count('passed')} of {text.format_count(len(states), 'check')} passed"
    if story.fix.state == "recovering":
        return AgentFinding(f"{passed} so far.", "working")
    if set(states) == {"passed"}:
        return AgentFinding(f"{passed}.")
    return AgentFinding(f"{passed}.", "incomplete", "Not met")


def _communication(record: IncidentRecord, _story: Story) -> AgentFinding | None:
    if (last := record.latest("update.published", "postmortem.written")) is None:
        return None
    if last.kind == "postmortem.written":
        return AgentFinding("The postmortem is ready.")
    update = Update.model_validate(last.payload)
    if update.delivered_to:
        return AgentFinding(f"Sent an update to {text.format_count(len(update.delivered_to), 'channel')}.")
    if update.failures:
        return AgentFinding("The last update could not be delivered.", "failed")
    if record.incident.traits.simulated:
        return AgentFinding("Added an update to the timeline.")
    return AgentFinding("Nobody was notified of the last change.", "incomplete", "Not sent", setup="notifications")


def _runs(name: AgentName, record: IncidentRecord) -> list[AgentRun]:
    return [AgentRun.model_validate(event.payload) for event in record.of_kind("agent.ran") if event.actor == name]


_BLIND: dict[AgentName, str] = {
    "detection": "There were no metrics to examine.",
    "prediction": "No prediction was possible without metrics.",
}
_READERS: dict[AgentName, Callable[[IncidentRecord, Story], AgentFinding | None]] = {
    "detection": _detection,
    "diagnosis": _diagnosis,
    "prediction": _prediction,
    "resolution": _resolution,
    "verification": _verification,
    "communication": _communication,
}
