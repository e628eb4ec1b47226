"""Gives a hypothesis its title, and quotes the observations that it rests on."""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Evidence, Hypothesis
from incident_commander.core.telemetry import Signal
from incident_commander.core.texts.fault_texts import format_fault_title
from incident_commander.core.texts.title_limit import fits_title, shorten_name_in_title
from incident_commander.core.texts.titles import UNCONFIRMED, format_hypothesis_title
from incident_commander.core.texts.wording import join_with_and
from incident_commander.diagnosis.changes.reverting import COMMIT, SHORT_HASH_LENGTH
from incident_commander.diagnosis.meaning.observation_kinds import HOST_CHANGES, OUT_OF_CONNECTIONS, UNLINKED_CHANGE
from incident_commander.diagnosis.observations import Observation
from incident_commander.diagnosis.observations.logs.first_warning import find_first_warning
from incident_commander.diagnosis.observations.observation import follows_change, is_effect_on_victim

from ..context import CauseContext
from ..links import is_only_a_lead
from ..states import ComponentState
from .main_observation import CAPACITY_KINDS, MIN_QUOTED_STRENGTH, find_suspect_state

_MIN_UNRELATED_STRENGTH = 0.4
"""The strength that a second observation needs in order to be quoted, unless it repeats or triggered the first."""
_MAX_SURGE_LAG_SECONDS = 45.0
"""How much later than a problem a surge may appear and still have caused it. Later traffic consists of retries."""
_MIN_REASON_STRENGTH = 0.6
"""The strength at which what followed a change is specific enough to become the title."""
_MAX_AFFECTED_SERVICES = 2
_MAX_QUOTATIONS = 3
"""This many quotations can be read at a glance."""
_MAX_RELEASE_CHARACTERS = 24
"""The longest name of a release that a title includes. Longer ones are generated IDs that say nothing."""

_TRIGGER_PHRASES = {"demand": " under a surge of traffic", "changed": " after a restart or a change", "setting": ""}
"""The kinds of observation that can trigger a fault, and what each adds to the statement of that fault."""
_MEASURED_SIGNALS: frozenset[Signal] = frozenset(("metrics", "logs", "traces", "changes", "cluster", "account", "host"))
_INDIRECT_RULES = frozenset(("fails_by_itself", "origin_of_excess"))
"""The rules whose evidence is a conclusion. A measurement is quoted in preference to it."""


@dataclass(frozen=True, slots=True)
class DiagnosisStatement:
    """What a diagnosis says, in the forms that `Diagnosis` describes. The headline joins the other two."""

    title: str = ""
    quotations: tuple[str, ...] = ()
    headline: str = ""


def build_hypothesis_statement(hypothesis: Hypothesis, context: CauseContext) -> DiagnosisStatement:
    """Return what a hypothesis states. If it rests on nothing but an alert, the statement may have only a title."""
    title = format_hypothesis_title(hypothesis)
    if hypothesis.defect is not None:
        quotations = _add_first_warning([hypothesis.defect.what.removesuffix(".")], hypothesis.service, context)
        return DiagnosisStatement(title, quotations, ", and ".join(quotations))
    if state := find_suspect_state(hypothesis, context):
        return _from_state(hypothesis, state, context)
    evidence = _best_evidence(hypothesis)
    measured = [_as_clause(evidence.what, hypothesis.service)] if evidence else []
    quotations = _add_first_warning(measured, hypothesis.service, context)
    return DiagnosisStatement(title, quotations, f"{title}: {', and '.join(quotations)}" if quotations else "")


def add_release_to_title(title: str, hypothesis: Hypothesis, context: CauseContext) -> str:
    """Name the release that a hypothesis blames, because that is what a person is asked to roll back.

    If the title has no room for it, the shorter statement of the kind of fault is used. A defect keeps its own title.
    """
    deployments = {each.reference for each in context.reading.telemetry.changes if each.kind == "deploy"}
    if hypothesis.defect is not None or hypothesis.change is None or hypothesis.change not in deployments:
        return title
    release = _release_words(hypothesis.change, hypothesis.service)
    statement = title.removesuffix(_TRIGGER_PHRASES["changed"])
    of_fault = format_fault_title(hypothesis.fault, hypothesis.service)
    titles = [] if statement == of_fault else [f"{statement} after {release}"]
    if hypothesis.fault == "bad_deploy":
        titles.append(f"{release} broke {hypothesis.service}")
    elif hypothesis.fault != "unknown":
        titles.append(f"{of_fault} after {release}")
    return next((each for each in titles if fits_title(f"{UNCONFIRMED} {each}")), title)


def _release_words(reference: str, service: str) -> str:
    """Return words such as `release 1.1`, or `a release` if its reference is not a short name."""
    name = re.sub(rf"^{re.escape(service)}[ @:/-]+(?=\S)", "", reference)
    if COMMIT.fullmatch(name):
        return f"release {name[:SHORT_HASH_LENGTH]}"
    return f"release {name}" if len(name) <= _MAX_RELEASE_CHARACTERS and " " not in name else "a release"


def quote_first_alert(context: CauseContext) -> tuple[str, ...]:
    """Quote the first alert that has a name or a text, for a diagnosis that has nothing else to quote."""
    sentences = [each.sentence for each in context.reading.alerts if each.alert.name or each.alert.text]
    return tuple(sentence[0].lower() + sentence[1:].removesuffix(".") for sentence in sentences[:1])


def _from_state(hypothesis: Hypothesis, state: ComponentState, context: CauseContext) -> DiagnosisStatement:
    if state.main.kind in (*HOST_CHANGES, UNLINKED_CHANGE):
        return _from_change(state, context)
    main, second = state.main, _second_observation(state)
    claim = main.claim + (_TRIGGER_PHRASES.get(second.kind, "") if second else "")
    has_room_for_trigger = fits_title(f"{UNCONFIRMED} {claim}")
    title = shorten_name_in_title(claim if has_room_for_trigger else main.claim, main.about)
    is_only_down = main.exit_title and claim == main.claim and main.is_ongoing and not main.still_runs
    if is_only_down and fits_title(f"{UNCONFIRMED} {main.exit_title}"):
        title = main.exit_title  # That the service is down would only repeat the alert.
    if main.is_effect and hypothesis.fault == "unknown" and not context.walk.ends_at(main.about):
        claim += f", so the problem is at or behind {main.about}"
    if main.victims:
        own = [other for other in state.observations[1:] if _adds_to(other, main)]
        return _statement(title, claim, (main, *_effects_on_victims(main, context)[:1], *own), context)
    return _statement(title, claim, (main, _main_client(state), second, _seen_on_host(state)), context)


def _effects_on_victims(suspect: Observation, context: CauseContext) -> list[Observation]:
    """Return what a service that holds a resource, or has left a queue, does to its owner and then to others."""
    effects = [seen for seen in context.reading.observations if seen.is_ongoing and is_effect_on_victim(seen, suspect)]
    return sorted(effects, key=lambda effect: effect.about != suspect.victims[0])


def _main_client(state: ComponentState) -> Observation | None:
    """Return the observation that says who holds the connections of a server that has run out of them."""
    crowds = (seen for seen in state.observations if seen.kind == "crowded")
    return next(crowds, None) if state.main.kind in OUT_OF_CONNECTIONS else None


def _from_change(state: ComponentState, context: CauseContext) -> DiagnosisStatement:
    """State a change on a host together with what it led to, which says what is wrong with it."""
    change, walk = state.main, context.walk
    waiting = (each for each in walk.states.values() if each.waits_for == change.about)
    later = [each for other in (state, *waiting) for each in other.observations if _is_consequence(each, change)]
    # An error's own words say most, and those of the changed component itself say more than those of its callers.
    later.sort(key=lambda each: (each.signal != "logs", each.source != change.about, -each.strength))
    reasons = (each for each in state.observations if each in later and each.strength >= _MIN_REASON_STRENGTH)
    reason = next(reasons, None) if change.kind == "reconfigured" else None
    claims = [f"{reason.claim} after a {kind}" for kind in ("configuration change", "change")] if reason else []
    claim = next((each for each in claims if fits_title(f"{UNCONFIRMED} {each}")), change.claim)
    quoted = (change, reason, *later[:1])
    return _statement(shorten_name_in_title(claim, change.about), claim, quoted, context)


def _is_consequence(observation: Observation, change: Observation) -> bool:
    is_change = observation.kind in (*HOST_CHANGES, UNLINKED_CHANGE, "changed", "demand")
    return not is_change and observation.strength >= MIN_QUOTED_STRENGTH and follows_change(observation, change)


def _seen_on_host(state: ComponentState) -> Observation | None:
    """Return the change on the component's host, or else the strongest other observation there."""
    on_host = (each for each in state.observations if each.signal == "host" and each.strength >= MIN_QUOTED_STRENGTH)
    return max(on_host, key=lambda each: (each.kind in HOST_CHANGES, each.strength), default=None)


def _statement(
    title: str, claim: str, quoted: Sequence[Observation | None], context: CauseContext
) -> DiagnosisStatement:
    observations = [each for each in quoted if each is not None]
    component = observations[0].about
    clauses = list(dict.fromkeys(each.what for each in observations))
    quotations = _add_first_warning(clauses[:_MAX_QUOTATIONS], component, context)
    is_linked = context.walk.reaches(component) and not is_only_a_lead(component, context.reading)
    affected = sorted(context.reading.alerted - {component}) if is_linked else []
    impact = f"; this affects {join_with_and(affected[:_MAX_AFFECTED_SERVICES])}" if affected else ""
    return DiagnosisStatement(title, quotations, f"{claim}: {', and '.join(quotations)}{impact}")


def _add_first_warning(quotations: Sequence[str], suspect: ServiceName, context: CauseContext) -> tuple[str, ...]:
    """Add the suspect's first new warning or error, unless it is quoted already. It often says what no phrase knows."""
    reading = context.reading
    warning = find_first_warning(suspect, reading.telemetry, reading.period)
    if warning is None:
        return tuple(quotations)
    text = "\n".join(quotations)
    own_lines = [seen for seen in reading.observations if seen.source == suspect and seen.message and seen.what in text]
    is_quoted = warning.quotation.strip('"') in text or any(map(warning.is_shown_by, own_lines))
    if is_quoted or (own_lines and len(quotations) >= _MAX_QUOTATIONS):
        return tuple(quotations)
    return (*quotations[: _MAX_QUOTATIONS - 1], warning.what)


def _second_observation(state: ComponentState) -> Observation | None:
    """Return the observation that adds most to the main one: a surge, a second sign of the same, or a trigger."""
    main, *others = state.observations
    useful = [each for each in others if _adds_to(each, main)]
    useful.sort(key=lambda each: (each.kind != "demand", each.kind != main.kind, not _can_trigger(each, main)))
    if main.kind in ("down", "refused", "crashed"):
        useful = [each for each in useful if _is_reason_for_exit(each, main)] or useful
    return useful[0] if useful else None


def _adds_to(other: Observation, main: Observation) -> bool:
    is_repetition = other.signal == main.signal and other.kind == main.kind
    is_retries = other.kind == "demand" and other.since > main.since + _MAX_SURGE_LAG_SECONDS
    if is_repetition or is_retries:
        return False
    is_related = other.kind == main.kind or _can_trigger(other, main)
    return other.strength >= (MIN_QUOTED_STRENGTH if is_related else _MIN_UNRELATED_STRENGTH)


def _can_trigger(other: Observation, main: Observation) -> bool:
    if other.kind == "demand":
        return main.kind in CAPACITY_KINDS
    return other.kind in _TRIGGER_PHRASES


def _is_reason_for_exit(other: Observation, main: Observation) -> bool:
    """Return whether a component that went down logged a fault of its own."""
    is_own_log = other.source == main.about and other.signal == "logs"
    return is_own_log and not other.is_effect and other.kind != "idle" and not _can_trigger(other, main)


def _best_evidence(hypothesis: Hypothesis) -> Evidence | None:
    measured = [each for each in hypothesis.evidence if each.signal in _MEASURED_SIGNALS]
    measured.sort(key=lambda each: each.rule in _INDIRECT_RULES)
    alerts = [each for each in hypothesis.evidence if each.rule == "alert_on_resource"]
    return next(iter((*measured, *alerts)), None)


def _as_clause(sentence: str, service: str) -> str:
    """Turn a sentence into a clause. A name or an abbreviation at its start keeps its capital."""
    keeps_capital = sentence.startswith(service) or not sentence[1:2].islower()
    clause = sentence if keeps_capital else sentence[0].lower() + sentence[1:]
    return clause.removesuffix(".")
