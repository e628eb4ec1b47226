"""One card for each agent: what it is doing, for which incident, and what it found last."""

from collections.abc import Collection, Sequence
from datetime import datetime
from textwrap import shorten
from typing import Literal, Self

from incident_commander.core.base import Value, get_utc_now
from incident_commander.core.diagnosis.risk import Risk
from incident_commander.core.fixes.ballot import AgentName
from incident_commander.core.incident import STAGES, Incident, Stage
from incident_commander.core.llm.opinion import ModelOpinion
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.fault_texts import format_fault_phrase
from incident_commander.core.texts.model_texts import (
    describe_built_in_result,
    describe_checks_agreement,
    describe_model_conclusion,
    format_brief_opinion,
)
from incident_commander.core.utilities.shortening import shorten_text
from incident_commander.diagnosis.risks import format_risk_headline

from ..local_times import Verbatim
from ..model.progress import describe_model_activity, describe_recent_steps, list_model_investigations
from .findings import AgentFinding, format_forecast_probability, summarise_agent_finding

CardState = Literal["idle", "waiting", "working", "done", "incomplete", "failed", "quarantined", "warning"]

OWN_STAGES: dict[AgentName, tuple[Stage, ...]] = {
    "detection": ("detect",),
    "diagnosis": ("diagnose",),
    "prediction": ("predict",),
    "resolution": ("propose", "execute"),
    "verification": ("verify",),
    "communication": ("communicate", "learn"),
}
"""The stages that each agent is responsible for. The agents are listed in the order in which they work.

Every agent except the verification agent also votes.
"""
TITLE_LENGTH, FINDING_LENGTH = 70, 130
"""The maximum lengths of a card's title and finding, in characters.

The limits allow more text than a card can show, but still keep an update of all six cards small.
"""
MODEL_STEPS = 3
"""How many of a model's latest steps the diagnosis card shows."""

_DOING: dict[Stage, str] = {
    "detect": "Looking for abnormal metrics.",
    "diagnose": "Ranking the possible root causes.",
    "predict": "Predicting what fails next.",
    "propose": "Choosing the actions that could fix it.",
    "execute": "Applying the fix.",
    "verify": "Checking that the fix worked.",
    "communicate": "Writing the closing update.",
    "learn": "Writing the postmortem.",
}


class IncidentLink(Value):
    """An incident to link to; `id` is empty if there is none."""

    id: str = ""
    title: Verbatim = ""
    practice: bool = False

    @classmethod
    def to(cls, incident: Incident) -> Self:
        title = shorten_text(incident.title, TITLE_LENGTH)
        return cls(id=incident.id, title=title, practice=incident.traits.simulated)


class AgentCard(Value):
    """The dashboard card of one agent.

    Attributes:
        finding: What the agent found or is doing. If the agent is idle and has no finding, this field describes the
            agent's role.
        confidence: How likely the finding is, and what that percentage refers to. It may be empty.
        setup: The missing setup step that the agent needed, or an empty string.
        steps: Short descriptions of the latest steps of a model's investigation.
        shown: Whether this is the single card that is shown on a phone. That is the card of the working agent, or the
            diagnosis card if no agent is working.
        faulty: Whether a fault is injected into the agent for real incidents.
    """

    name: AgentName
    state: CardState
    state_text: str
    finding: str
    confidence: str = ""
    setup: str = ""
    steps: tuple[str, ...] = ()
    incident: IncidentLink = IncidentLink()
    shown: bool = False
    faulty: bool = False


def build_agent_cards(
    records: Sequence[IncidentRecord], quarantined: Collection[str] = (), faulty: Collection[str] = ()
) -> tuple[AgentCard, ...]:
    """Return the cards of the six agents.

    `records` are the incidents that the agents worked on most recently, newest first. Work on real incidents takes
    precedence over work on demo incidents.
    """
    running = sorted(filter(is_running, records), key=_precedence)
    cards = []
    for name in OWN_STAGES:
        card = _card(name, running, records)
        if name == "diagnosis":
            card = _with_model(card, records, get_utc_now())
        if name in quarantined and card.state != "working":
            card = _with(name, "quarantined", AgentFinding("Its votes do not count until an admin releases it."))
        cards.append(card.updated({"faulty": True}) if name in faulty else card)
    first = min(cards, key=lambda card: (card.state != "working", card.state == "idle", card.name != "diagnosis"))
    return tuple(card.updated({"shown": card is first}) for card in cards)


def add_risk_to_card(card: AgentCard, risk: Risk, now: datetime, busy: Collection[str]) -> AgentCard:
    """Show a risk on the prediction agent's card, unless the agent is busy with one of the incidents in `busy`."""
    if card.name != "prediction" or card.state in ("working", "waiting", "quarantined") or card.incident.id in busy:
        return card
    found = AgentFinding(
        format_risk_headline(risk, now), confidence="" if risk.defect else format_forecast_probability(risk.probability)
    )
    return _with(card.name, "warning", found).updated({"shown": card.shown, "faulty": card.faulty})


def select_followed_incidents(records: Sequence[IncidentRecord], urgent: str) -> Sequence[IncidentRecord]:
    """Return the incidents that the cards show: only the most urgent one, `urgent`, once its response has begun."""
    return [each for each in records if each.incident.id == urgent and each.latest("stage.started")] or records


def is_running(record: IncidentRecord) -> bool:
    """Return whether the response to an incident is running a stage, is between stages, or is awaiting approval."""
    last = record.latest("stage.started", "stage.finished")
    if record.incident.stage is not None or last is None:
        return record.incident.stage is not None
    stage = last.payload["stage"]
    return not (stage == "learn" or (stage == "communicate" and last.payload.get("next") == "stop"))


def _precedence(record: IncidentRecord) -> tuple[bool, bool]:
    return record.incident.status == "awaiting_approval", record.incident.traits.simulated


def _card(name: AgentName, running: Sequence[IncidentRecord], records: Sequence[IncidentRecord]) -> AgentCard:
    for record in running:
        if (stage := record.incident.stage) and stage in OWN_STAGES[name]:
            return _with(name, "working", AgentFinding(_DOING[stage]), record)
    # Without telemetry most agents are never asked, and in an alert storm their cards would flicker.
    lead = [each for each in running if each.incident.traits.simulated or each.latest("anomalies.detected")][:1]
    if lead and not _has_passed(lead[0], OWN_STAGES[name][0]):
        return _with(name, "waiting", AgentFinding(f"{text.AGENT_WORK[name]}."))
    for record in (*lead, *records):
        if found := summarise_agent_finding(name, record.newest_analysis):
            return _with(name, "failed" if found.failed else "incomplete" if found.shortfall else "done", found, record)
    return _with(name, "idle", AgentFinding(f"{text.AGENT_WORK[name]}."))


def _with_model(card: AgentCard, records: Sequence[IncidentRecord], now: datetime) -> AgentCard:
    """Add a language model's investigation to the diagnosis card.

    If an investigation is running, the card shows its progress. Otherwise, the card shows the model's result for the
    card's incident.
    """
    for record in sorted(records, key=lambda each: each.incident.traits.simulated):
        newest = list_model_investigations(record, now)[-1:]
        if newest and not newest[0].ended:
            working = _with("diagnosis", "working", AgentFinding(describe_model_activity(newest[0])), record)
            return working.updated({"steps": describe_recent_steps(newest[0], MODEL_STEPS)})
    shown = next((each for each in records if each.incident.id == card.incident.id), None)
    if shown is None or card.state == "working" or not shown.model_investigations:
        return card
    if (opinion := shown.model_opinion) is not None and not opinion.is_replaced:
        return _with_opinion(card, opinion, shown)
    return card if shown.label else _with_suggestion(card, shown)


def _with_suggestion(card: AgentCard, shown: IncidentRecord) -> AgentCard:
    """Add the result of an investigation that found nothing, or that an earlier version stored without a conclusion."""
    found, standing = shown.diagnosis, shown.standing_investigation
    conclusion = standing.conclusion if standing else None
    if found is None or (found.verdict == "confirmed" and conclusion is None):
        return card
    if standing is None or not standing.suggestions:
        return card.updated({"steps": (describe_model_conclusion(conclusion, ()) or "The model has no suggestion.",)})
    cause = standing.suggestions[0]
    suggested = f"Suggested by the model: {format_fault_phrase(cause.fault, cause.service)}."
    if found.cause is None:
        # The confidence is that of the built-in checks, so it must not stand next to a suggestion.
        why = cause.explanation if cause.fault == "unknown" else ""
        return _with("diagnosis", "incomplete", AgentFinding(f"{suggested} {why}", shortfall="Not sure"), shown)
    agrees = (found.cause.service, found.cause.fault) == (cause.service, cause.fault)
    return card.updated({"steps": ("The model agrees." if agrees else suggested,)})


def _with_opinion(card: AgentCard, opinion: ModelOpinion, record: IncidentRecord) -> AgentCard:
    """Show the incident's answer as the card's finding, and the other opinion below it."""
    if not opinion.leads:
        return card.updated({"steps": (format_brief_opinion(opinion), describe_checks_agreement(opinion))})
    if opinion.agreement == "agree":
        answered = _with("diagnosis", "done", AgentFinding(format_brief_opinion(opinion)), record)
    else:
        answered = _with(
            "diagnosis", "incomplete", AgentFinding(format_brief_opinion(opinion), shortfall="Not verified"), record
        )
    return answered.updated({"steps": (describe_built_in_result(opinion),)})


def _has_passed(record: IncidentRecord, stage: Stage) -> bool:
    last = record.latest("stage.started")
    return last is not None and last.payload["stage"] in STAGES[STAGES.index(stage) :]


def _with(name: AgentName, state: CardState, found: AgentFinding, record: IncidentRecord | None = None) -> AgentCard:
    return AgentCard(
        name=name,
        state=state,
        state_text=found.shortfall or text.format_as_label(state),
        setup=found.setup,
        finding=shorten(found.text, FINDING_LENGTH, placeholder="…"),
        confidence=found.confidence,
        incident=IncidentLink.to(record.incident) if record else IncidentLink(),
    )
