"""States the observation that a diagnosis rests on, or why an alert is misleading."""

from dataclasses import replace

from ...domain.findings import Hypothesis
from ...domain.texts.fault_texts import cause_words
from ...domain.texts.wording import listed
from ..observations import Observation, observation_kind
from ..words import quoted
from .reading import IncidentReading
from .walk import CLEAR, State
from .weighing import CauseContext

_OF_CAPACITY = ("pool_full", "connections_full", "out_of_files", "rate_limited", "backlog", "slow", "busy", "timed_out")
"""The forms that a surge of traffic can bring about."""
_ORIGINS = {"demand": " under a surge of traffic", "changed": " after a restart or a change", "setting": ""}
_WORTH_SAYING, _LAG_SECONDS, _FELT_SECONDS = 0.2, 45.0, 90.0
_CHECK_THRESHOLD = (
    "Check the alert's threshold. Nothing explains the alert, and the value that it watches has not changed."
)
_CHECK_EXPORTER = "Check that the service is running, and that its exporter can reach it and log in."


def headline(lead: Hypothesis, context: CauseContext) -> str:
    """Return the observation behind a hypothesis as a clause, or an empty string if there is only an alert."""
    if lead.defect is not None:
        return lead.defect.what.removesuffix(".")
    if state := state_behind(lead, context):
        affected = sorted(context.reading.alerted - {lead.service}) if state.is_linked else []
        felt = f"; this affects {listed(affected[:2])}" if affected else ""
        return (
            _stated(state, is_open=state.observations[0].is_effect and not state.is_end and lead.fault == "unknown")
            + felt
        )
    seen = [
        each for each in lead.evidence if each.signal in ("metrics", "logs", "traces", "changes", "cluster", "account")
    ]
    seen = sorted(seen, key=lambda each: each.rule in ("fails_by_itself", "origin_of_excess"))
    seen += [each for each in lead.evidence if each.rule == "alert_on_resource"]
    said = f"the problem is at or behind {lead.service}" if lead.fault == "unknown" else cause_words(lead)
    return f"{said}: {_clause(seen[0].what, lead.service)}" if seen else ""


def second_fault(lead: Hypothesis | None, context: CauseContext) -> str:
    """Return a sentence about another component that clearly fails by itself, or an empty string."""
    others = (state for name, state in context.walk.states.items() if lead and name != lead.service)
    clear = [each.observations[0] for each in others if each.strength >= CLEAR and not each.observations[0].is_effect]
    second = max(clear, key=lambda fact: fact.strength, default=None)
    return f"There may be a second fault: {second.claim}." if second else ""


def state_behind(lead: Hypothesis, context: CauseContext) -> State | None:
    """Return the state of the suspected component, if its clearest fact is what the hypothesis states."""
    state = context.walk.states.get(lead.service)
    if state is None or state.observations[0].strength < _WORTH_SAYING or lead.defect is not None:
        return None
    return (
        state
        if lead.fault in ("unknown", *observation_kind(state.observations[0].kind).faults) or _is_surge(lead, state)
        else None
    )


def false_alarm(context: CauseContext) -> tuple[str, str]:
    """Return why the alerts do not show a problem for users, and what to check. Both are empty if they may."""
    alerts, states = context.reading.alerts, context.walk.states
    if not alerts or any(state.is_end and state.is_linked for state in states.values()):
        return "", ""
    if all(each.is_steady for each in alerts):
        rule = f"the threshold of the alert rule {quoted(alerts[0].alert.name, 80)} may be wrong"
        return f"{rule}, because the value that it watches has not changed", _CHECK_THRESHOLD
    reading = context.reading
    lost = [fact for fact in reading.observations if fact.kind == "unmonitored" or _is_not_missed(fact, reading)]
    is_felt = any(each.kind != "error" and each.strength >= 0.4 and each not in lost for each in reading.observations)
    if not lost or is_felt or reading.alerted - {fact.about for fact in lost}:
        return "", ""
    shown = next((fact for fact in reading.observations if fact.kind == "monitoring_denied"), None)
    shown = shown or replace(lost[0], kind="unmonitored")
    return f"users do not seem to be affected, but {shown.claim}: {shown.what}", _CHECK_EXPORTER


def _is_not_missed(fact: Observation, reading: IncidentReading) -> bool:
    """Return whether only its monitoring says that a component is down, while its callers go on working."""
    is_old = fact.kind == "down" and reading.period.now - fact.since > _FELT_SECONDS
    return is_old and not reading.defects and not reading.has_evidence_for(fact.about, "service_down")


def _stated(state: State, *, is_open: bool) -> str:
    first, *others = state.observations
    origins = [form for form in _ORIGINS if form != "demand" or first.kind in _OF_CAPACITY]
    telling = [
        each for each in others if each.strength >= (_WORTH_SAYING if each.kind in (*origins, first.kind) else 0.4)
    ]
    telling = [each for each in telling if (each.signal, each.kind) != (first.signal, first.kind)]
    telling = [each for each in telling if each.kind != "demand" or each.since <= first.since + _LAG_SECONDS]
    # A second sign confirms a fault, and what led to it says more than its effects do.
    telling.sort(key=lambda each: (each.kind != "demand", each.kind != first.kind, each.kind not in origins))
    if first.kind in ("down", "refused", "crashed"):
        reasons = [each for each in telling if each.source == first.about and each.signal == "logs"]
        telling = [each for each in reasons if not each.is_effect and each.kind not in (*origins, "idle")] or telling
    said = first.claim + "".join(_ORIGINS.get(each.kind, "") for each in telling[:1])
    behind = f", so the problem is at or behind {first.about}" if is_open else ""
    return f"{said}{behind}: {', and '.join(dict.fromkeys(each.what for each in (first, *telling[:1])))}"


def _is_surge(lead: Hypothesis, state: State) -> bool:
    return lead.fault == "overload" and any(each.kind == "demand" for each in state.observations)


def _clause(sentence: str, service: str) -> str:
    """Turn a sentence into a clause. A name or an abbreviation at its start keeps its capital."""
    keeps_capital = sentence.startswith(service) or not sentence[1:2].islower()
    return (sentence if keeps_capital else sentence[0].lower() + sentence[1:]).removesuffix(".")
