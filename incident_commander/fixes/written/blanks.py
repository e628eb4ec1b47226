"""Lists where a model may write a fix for the faults that it has named, and builds the plan for a text."""

from collections.abc import Iterator, Mapping, Sequence
from typing import cast

from incident_commander.core.base import Digest, IncidentId, ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.fixes.plan import Action, ActionName, Check, Plan
from incident_commander.core.fixes.written import OfferedBlank, WrittenFix
from incident_commander.core.llm.investigation import SuggestedCause
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import join_with_and

from ..actions.kind import get_named_kind
from ..actions.platform_action import FixContext
from ..actions.platform_fixes import ServicePlace, list_service_places
from ..actions.written_action import BlankFix, WrittenAction, list_written_actions
from ..agents.case import Case
from ..agents.diagnosis import find_first_alert_times
from ..agents.resolution.planning import PlanningContext
from ..catalogue import Catalogue
from ..from_model.facts import ComponentFacts
from ..from_model.listing import find_services_to_relieve, list_represented
from ..verification.checks import build_order_checks
from ..verification.guards import build_action_guards
from ..verification.recovery_checks import build_symptom_checks
from .evidence import find_written_evidence, list_neighbours

MAX_PLACES = 6
"""How many places of one service are described. A few show the pattern, and the model can look up the others."""
_ACTION_OF_KIND: dict[str, ActionName] = {"patch": "apply_patch", "command": "run_command"}
_VERIFIED_LIKE: ActionName = "restart"
"""The action whose checks verify a copied command, which has no action of its own. It can end most symptoms."""


def list_offered_blanks(
    case: Case, faults: Mapping[int, SuggestedCause], catalogue: Catalogue
) -> tuple[OfferedBlank, ...]:
    """Return the blanks that have evidence and can be verified, the nearest first. This runs in a worker process.

    A blamed component also has a blank for a command to copy. The other blanks cover its neighbours too, because the
    repair of a server's fault is often made in its client, or the other way round.
    """
    telemetry, incident_id = case.observations, case.incident.id
    facts = ComponentFacts(telemetry, find_first_alert_times(case))
    planning = PlanningContext(case, Diagnosis(verdict="inconclusive"), catalogue)
    blamed = [(name, cause) for cause in faults.values() for name in _list_blamed(cause, facts)]
    nearby = [(other, name, cause) for name, cause in blamed for other in list_neighbours(name, facts)]
    offers: dict[Digest, OfferedBlank] = {}
    for target, faulty, cause in (*((name, name, cause) for name, cause in blamed), *nearby):
        blanks = list_runnable_blanks(incident_id, target, telemetry, catalogue)
        if target == faulty:
            blanks.append(_build_copy_blank(incident_id, target, telemetry))
        if not blanks or not (symptoms := find_written_evidence(target, facts).symptoms):
            continue
        relieved = (*find_services_to_relieve(faulty, planning, is_only_fault=len(faults) == 1), faulty)
        context = FixContext(telemetry, catalogue, tuple(dict.fromkeys(relieved)), cause.fault)
        known = tuple(dict.fromkeys((*symptoms, *(fact.shown for fact in facts.about(target)))))
        for blank in blanks:
            offer = OfferedBlank(
                fix=blank.fix,
                description=blank.description,
                plan=plan_written_fix(blank.fix, context, planning),
                relieved=context.relieved,
                symptoms=symptoms,
                facts=known,
            )
            offers.setdefault(blank.fix.content_digest(), offer)
    return tuple(offer for offer in offers.values() if offer.plan.checks)


def list_runnable_blanks(
    incident_id: IncidentId, service: ServiceName, telemetry: Observations, catalogue: Catalogue
) -> list[BlankFix]:
    """Return each way in which a service's own system has agreed to run a text."""
    actions = list_written_actions(catalogue)
    return [blank for action in actions for blank in action.list_blanks(incident_id, service, telemetry)]


def plan_written_fix(fix: WrittenFix, context: FixContext, planning: PlanningContext) -> Plan:
    """Return the plan for a text. That of a copy has no action. It has no checks if nothing could verify it."""
    if fix.kind != "copy":
        return cast(WrittenAction, get_named_kind(_ACTION_OF_KIND[fix.kind])).plan_written_fix(fix, context)
    return Plan(
        action=None,
        addresses=context.fault,
        undo=None,
        reversible=False,
        checks=_build_copy_checks(fix, context, planning),
        rationale=f"A person runs a command for {fix.target}.",
    )


def _list_blamed(cause: SuggestedCause, facts: ComponentFacts) -> Iterator[ServiceName]:
    """Yield the known components that a cause stands for.

    A name without telemetry is untrusted, and never a target. It stands for the host that it names, or else for the
    components whose lines the model has quoted.
    """
    places = list_service_places(facts.reading.telemetry)
    named = [place.service for place in places if place.unit is None and cause.service in place.host_names]
    quoted = sorted({citation.service for citation in cause.citations if citation.service is not None})
    represented = list_represented(cause.service, facts)
    yield from (cause.service, *represented) if cause.is_monitored else (named or represented or quoted)
    if cause.link_to is not None:
        yield cause.link_to


def _build_copy_blank(incident_id: IncidentId, target: ServiceName, telemetry: Observations) -> BlankFix:
    places = [place for place in list_service_places(telemetry) if place.service == target]
    units = [place.unit for place in places if place.unit]
    only_unit = tuple(units) if len(units) == 1 else ()
    place = f" on {only_unit[0].host}" if only_unit else ""
    return BlankFix(
        WrittenFix(incident_id=incident_id, kind="copy", target=target, units=only_unit),
        f"A command for {target} that an engineer copies and runs by hand{place}, with their own rights and no limits. "
        + _describe_places(target, places, telemetry),
    )


def _describe_places(target: ServiceName, places: Sequence[ServicePlace], telemetry: Observations) -> str:
    sentences = [place.description for place in places]
    for listed in telemetry.topology.services:
        if listed.name == target and listed.runs_on:
            sentences.append(f"It runs on {join_with_and(listed.runs_on[:MAX_PLACES])}.")
    return " ".join(sentences[:MAX_PLACES]) or "Only its telemetry is known, so do not guess where or how it runs."


def _build_copy_checks(fix: WrittenFix, context: FixContext, planning: PlanningContext) -> tuple[Check, ...]:
    target = fix.target
    spec, telemetry = context.catalogue[_VERIFIED_LIKE], context.telemetry
    action = Action(name=_VERIFIED_LIKE, target=target)
    if checks := build_order_checks(action, spec, telemetry, context.relieved, planning.defects):
        return checks
    # Nothing is undone if a safety check fails, so a command can do without one.
    if of_symptom := build_symptom_checks(tuple(dict.fromkeys((target, *context.relieved))), spec, telemetry):
        return (*of_symptom, *build_action_guards(target, telemetry))
    # Without metrics, its host can still show that a service which is down runs again.
    return plan_written_fix(fix.updated({"kind": "command"}), context, planning).checks if fix.units else ()
