"""The stages of a recorded response in order: the claims, duration and agent of each."""

from collections.abc import Callable

from incident_commander.core.base import Value
from incident_commander.core.event import AgentRun, Event, EventKind
from incident_commander.core.incident import STAGES, Stage
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.demo.replay.recording import Recording
from incident_commander.incidents.event_text.words import format_stage_name

from ..incident.timeline import build_timeline_row
from .claims import ClaimRow, build_alert_claims, build_stage_claims
from .producers import ProducerRow, build_producer_row

STAGE_ACTOR: dict[Stage, str] = {
    "detect": "detection",
    "diagnose": "diagnosis",
    "predict": "prediction",
    "propose": "resolution",
    "deliberate": "consensus",
    "authorise": "policy",
    "execute": "executor",
    "verify": "verification",
    "communicate": "communication",
    "learn": "practice company",
}
"""The actor that makes the claims in each stage."""

SHOWN_CLAIMS = 6
"""How many claims of a stage are shown initially. The others are shown on request."""

_CONCLUSION: dict[Stage, tuple[EventKind, ...]] = {
    "detect": ("anomalies.detected",),
    "diagnose": ("diagnosis.made",),
    "predict": ("predictions.made",),
    "propose": ("plans.proposed",),
    "deliberate": ("quorum.reached", "quorum.failed"),
    "authorise": ("approval.answered", "authorisation.decided"),
    "execute": ("action.received", "action.refused", "action.unknown"),
    "verify": ("rollback.received", "rollback.refused", "rollback.unknown", "checks.registered"),
    "learn": ("predictions.scored",),
}
"""The event that holds the result of a stage."""


class ReasoningStepRow(Value):
    """One step.

    Attributes:
        at: When the step began, on the simulated clock.
        took: The duration of the step on the simulated clock.
        computed: How long the computation took when it was recorded, in wall-clock time.
        more: The claims after the first `SHOWN_CLAIMS`.
        read: The data that the step's agent read, with the number of items of each kind.
    """

    name: str
    label: str
    ran: bool
    at: str = ""
    took: str = ""
    computed: str = ""
    conclusion: str = ""
    read: str = ""
    confidence: str = ""
    error: str = ""
    claims: tuple[ClaimRow, ...] = ()
    more: tuple[ClaimRow, ...] = ()
    more_text: str = ""
    claims_name: str = ""
    producer: ProducerRow = ProducerRow()


class ReasoningView(Value):
    steps: tuple[ReasoningStepRow, ...] = ()


def build_reasoning_view(recording: Recording) -> ReasoningView:
    """Return every step from the first alert to the postmortem. The result is empty if no alert fired."""
    record = recording.shown_record
    if record is None:
        return ReasoningView()
    return ReasoningView(steps=(_alerts(recording, record), *(_step(recording, record, stage) for stage in STAGES)))


def _alerts(recording: Recording, record: IncidentRecord) -> ReasoningStepRow:
    grouped = record.of_kind("alert.grouped")
    return ReasoningStepRow(
        name="alerts",
        label="Alerts",
        ran=True,
        at=format_local_time(record.incident.began_at),
        conclusion=f"{text.format_count(len(grouped), 'alert')} grouped into one incident",
        claims=tuple(build_alert_claims(record)),
        claims_name="Why they belong together",
        producer=build_producer_row(recording, "ingest"),
    )


def _step(recording: Recording, record: IncidentRecord, stage: Stage) -> ReasoningStepRow:
    started, finished = record.stage_event("stage.started", stage), record.stage_event("stage.finished", stage)
    step = ReasoningStepRow(
        name=stage,
        label=format_stage_name(stage),
        ran=started is not None or finished is not None,
        producer=build_producer_row(recording, STAGE_ACTOR[stage]),
    )
    if not step.ran:
        return step
    claims, name = build_stage_claims(record, stage)
    run = _run(record, stage)
    return step.model_copy(
        update={
            "at": format_local_time(started.occurred_at) if started else "",
            "took": _time(finished, "clock_seconds", text.format_duration),
            "computed": _time(finished, "wall_ms", text.format_milliseconds),
            "conclusion": _conclusion(record, stage),
            "read": _read(run),
            "confidence": text.format_probability(run.confidence) if run and run.confidence is not None else "",
            "error": run.error if run else "",
            "claims": claims[:SHOWN_CLAIMS],
            "more": claims[SHOWN_CLAIMS:],
            "more_text": f"Show {len(claims) - SHOWN_CLAIMS} more",
            "claims_name": name,
        }
    )


def _time(event: Event | None, field: str, as_text: Callable[[float], str]) -> str:
    value = event.payload.get(field) if event else None
    return as_text(value) if isinstance(value, int | float) else ""


def _conclusion(record: IncidentRecord, stage: Stage) -> str:
    if stage == "communicate":
        count = len(record.of_kind("update.published"))
        return f"{text.format_count(count, 'update')} written during the incident"
    if stage == "verify":
        return _describe_verification(record)
    event = record.latest(*_CONCLUSION[stage])
    if event is None:
        return "This stage recorded no result"
    return build_timeline_row(event, record.plans).title


def _describe_verification(record: IncidentRecord) -> str:
    outcomes = record.check_outcomes
    met = sum(outcome.met for outcome in outcomes)
    undone = record.latest("rollback.received", "rollback.refused", "rollback.unknown")
    return f"{met} of {len(record.checks)} checks passed" + (f". {build_timeline_row(undone).title}" if undone else "")


def _run(record: IncidentRecord, stage: Stage) -> AgentRun | None:
    """Return the agent run of a stage, or None unless exactly one agent worked in that stage."""
    runs = [AgentRun.model_validate(event.payload) for event in record.of_kind("agent.ran")]
    found = [run for run in runs if run.stage == stage]
    return found[0] if len(found) == 1 else None


def _read(run: AgentRun | None) -> str:
    return ", ".join(f"{count:,} {what}" for what, count in run.inputs.items() if count) if run else ""
