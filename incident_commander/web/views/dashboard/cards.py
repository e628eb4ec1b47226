"""One card for each agent: what it is doing, for which incident, and what it found last."""

from collections import Counter
from collections.abc import Callable, Collection, Sequence
from datetime import datetime
from textwrap import shorten
from typing import Self

from incident_commander.core.base import Value, get_utc_now
from incident_commander.core.diagnosis.risk import Risk
from incident_commander.core.fixes.ballot import AgentName
from incident_commander.core.incident import STAGES, Incident, Stage
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import IN_PROGRESS, Story, build_story
from incident_commander.core.texts import wording as text
from incident_commander.core.utilities.shortening import shorten_text
from incident_commander.diagnosis.risks import format_risk_headline

from ..local_times import Verbatim
from ..model.progress import describe_model_activity, describe_recent_steps, list_model_investigations
from .findings import AgentFinding, CardState, format_score, summarise_agent_finding

FindStory = Callable[[IncidentRecord], Story]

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
TITLE_LENGTH, FINDING_LENGTH = 70, 160
"""The maximum lengths of a card's title and finding, in characters.

The limits allow more text than a card can show, but still keep an update of all six cards small.
"""

_INVESTIGATORS: tuple[AgentName, ...] = ("detection", "diagnosis", "prediction", "resolution")
_DOING: dict[Stage, str] = {
    "detect": "Looking for abnormal metrics.",
    "diagnose": "Ranking the possible causes.",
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
        confidence: The score of the finding. It may be empty.
        by_model: Whether the finding is a model's conclusion.
        setup: The missing setup step that the agent needed, or an empty string.
        steps: A short description of the latest step of a model's investigation, if one is running.
        shown: Whether this is the single card that is shown on a phone. That is the card of the working agent, or of
            one that could not finish. The list already shows the cause, so the diagnosis card comes last.
        faulty: Whether a fault is injected into the agent for real incidents.
    """

    name: AgentName
    state: CardState
    state_text: str
    finding: str
    confidence: str = ""
    by_model: bool = False
    setup: str = ""
    steps: tuple[str, ...] = ()
    incident: IncidentLink = IncidentLink()
    shown: bool = False
    faulty: bool = False


def build_agent_cards(
    records: Sequence[IncidentRecord],
    quarantined: Collection[str] = (),
    faulty: Collection[str] = (),
    find_story: FindStory = build_story,
) -> tuple[AgentCard, ...]:
    """Return the cards of the six agents.

    `records` are the incidents that the agents worked on most recently, newest first. Work on real incidents takes
    precedence over work on demo incidents.
    """
    running = sorted(filter(is_running, records), key=_precedence)
    cards = []
    for name in OWN_STAGES:
        card = _card(name, running, records, find_story)
        if name == "diagnosis":
            card = _find_model_at_work(records, find_story, get_utc_now()) or card
        if name in quarantined and card.state != "working":
            card = _with(name, AgentFinding("Its votes do not count until an admin releases it.", "quarantined"))
        cards.append(card.updated({"faulty": True}) if name in faulty else card)
    first = min(cards, key=_rank_for_phone)
    return tuple(card.updated({"shown": card is first}) for card in cards)


def find_followed_incident(cards: Sequence[AgentCard]) -> IncidentLink:
    """Return the incident that most cards are about. The panel names it once, so that those cards need not."""
    links = {card.incident.id: card.incident for card in cards}
    counts = Counter(card.incident.id for card in cards if card.incident.id)
    return links[counts.most_common(1)[0][0]] if counts else IncidentLink()


def add_risk_to_card(card: AgentCard, risk: Risk, now: datetime, busy: Collection[str]) -> AgentCard:
    """Show a risk on the prediction agent's card, unless the agent is busy with one of the incidents in `busy`."""
    if card.name != "prediction" or card.state in ("working", "waiting", "quarantined") or card.incident.id in busy:
        return card
    score = "" if risk.defect else format_score(risk.probability)
    finding = AgentFinding(format_risk_headline(risk, now), "warning", confidence=score)
    return _with(card.name, finding).updated({"shown": card.shown, "faulty": card.faulty})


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


def _rank_for_phone(card: AgentCard) -> tuple[bool, ...]:
    has_problem = card.state in ("failed", "incomplete")
    return card.state != "working", card.state == "idle", card.name == "diagnosis", not has_problem


def _card(
    name: AgentName, running: Sequence[IncidentRecord], records: Sequence[IncidentRecord], find_story: FindStory
) -> AgentCard:
    def has_finished(record: IncidentRecord) -> bool:
        # Once a fix is chosen, a new investigation in the background must not look like a step back.
        return name in _INVESTIGATORS and _has_chosen_fix(find_story(record))

    for record in running:
        if (stage := record.incident.stage) and stage in OWN_STAGES[name] and not has_finished(record):
            return _with(name, AgentFinding(_DOING[stage], "working"), record)
    # Without telemetry most agents are never asked, and in an alert storm their cards would flicker.
    lead = [each for each in running if each.incident.traits.simulated or each.latest("anomalies.detected")][:1]
    if lead and not _has_passed(lead[0], OWN_STAGES[name][0]) and not has_finished(lead[0]):
        return _with(name, AgentFinding(f"{text.AGENT_WORK[name]}.", "waiting"))
    # All findings are about one incident, so that the fix of one is not mistaken for that of another.
    for record in lead or sorted(records, key=is_running)[:1]:
        work = record if has_finished(record) else record.newest_investigation
        if finding := summarise_agent_finding(name, work, find_story(record)):
            return _with(name, finding, record)
    return _with(name, AgentFinding(f"{text.AGENT_WORK[name]}.", "idle"))


def _has_chosen_fix(story: Story) -> bool:
    return story.fix.state in ("approve", *IN_PROGRESS, "fixed")


def _find_model_at_work(records: Sequence[IncidentRecord], find_story: FindStory, now: datetime) -> AgentCard | None:
    """Return the diagnosis card with the progress of a model's investigation, if one is running."""
    for record in sorted(records, key=lambda each: each.incident.traits.simulated):
        newest = list_model_investigations(record, now)[-1:]
        if newest and not newest[0].ended and find_story(record).fix.state not in (*IN_PROGRESS, "fixed"):
            working = _with("diagnosis", AgentFinding(describe_model_activity(newest[0]), "working"), record)
            return working.updated({"steps": describe_recent_steps(newest[0], 1)})
    return None


def _has_passed(record: IncidentRecord, stage: Stage) -> bool:
    last = record.latest("stage.started")
    return last is not None and last.payload["stage"] in STAGES[STAGES.index(stage) :]


def _with(name: AgentName, found: AgentFinding, record: IncidentRecord | None = None) -> AgentCard:
    return AgentCard(
        name=name,
        state=found.state,
        state_text=found.label or text.format_as_label(found.state),
        by_model=found.by_model,
        setup=found.setup,
        finding=shorten(found.text, FINDING_LENGTH, placeholder="…"),
        confidence=found.confidence,
        incident=IncidentLink.to(record.incident) if record else IncidentLink(),
    )
