"""Decides when a model investigates a real incident, and what it is told when its conversation goes on."""

from collections.abc import Iterator
from itertools import pairwise

from incident_commander.core.alert import URGENT
from incident_commander.core.base import ServiceName
from incident_commander.core.event import Event
from incident_commander.core.fixes.approval_options import find_agents_option
from incident_commander.core.fixes.attempts import list_attempts
from incident_commander.core.incident import TEST_SOURCE, Incident
from incident_commander.core.llm.investigation import ModelInvestigation
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts import wording as text
from incident_commander.diagnosis.call_graph import build_call_graph

MAX_AUTOMATIC_WHILE_UNDECIDED = 3
"""The number of automatic investigations after which a new suspect or an undecided answer starts no further one.

The count begins again when the incident is reopened.
"""
MAX_AUTOMATIC = 8
"""The number of automatic investigations of an incident after which only a person can start another."""
NEW_EVIDENCE = "New measurements or settings have made another fix possible for a component that you blamed."


def is_wanted(record: IncidentRecord) -> bool:
    """Return whether a model should investigate a real incident now, given that the incident has changed."""
    found = record.newest_analysis.diagnosis
    is_test = record.incident.sources == (TEST_SOURCE,) or record.incident.self_test is not None
    if found is None or is_test or _is_fixing(record):
        return False
    last_start, opened = _sequence(record.latest("model.started")), _sequence(record.reopened)
    if _is_requested(record, last_start):
        return True
    if is_investigated_on_request(record.incident):
        return _has_unfinished_request(record, last_start)
    if _has_become_urgent(record, last_start):
        return True
    if _automatic_since(record, 0) >= MAX_AUTOMATIC:
        # A person's order cannot start a loop, so the model may always react to its failure.
        return _sequence(record.latest("order.accepted")) > last_start and any(_failed_fixes(record, last_start))
    last_diagnosis = _sequence(record.latest("diagnosis.made"))
    if last_start <= opened:
        return last_diagnosis > opened
    was_interrupted = _sequence(record.latest("model.finished")) < last_start
    if was_interrupted or _developments_after(record, last_start):
        return True
    last = record.model_investigations[-1]
    has_new_suspect = bool(found.hypotheses) and found.hypotheses[0].service not in last.leading
    is_open_question = last_diagnosis > last_start and (has_new_suspect or not last.is_decided)
    return is_open_question and _automatic_since(record, opened) < MAX_AUTOMATIC_WHILE_UNDECIDED


def is_investigated_on_request(incident: Incident) -> bool:
    """Return whether models are asked about an incident only if a person wants it, because it may be noise."""
    return incident.severity == "low" and incident.traits.followed_up


def is_awaiting_request(record: IncidentRecord) -> bool:
    """Return whether an incident is investigated only on request, and nobody has asked since it last opened."""
    opened = _sequence(record.reopened)
    is_requested = any(request > opened for request in _requests_by_people(record))
    return is_investigated_on_request(record.incident) and not is_requested


def find_investigation_to_resume(record: IncidentRecord) -> ModelInvestigation | None:
    """Return the current investigation if it proposes no fix, and the telemetry has been read again since.

    A model often answers within seconds of an alert, before averaged metrics show the fault clearly.
    """
    standing = record.standing_investigation
    if standing is None or not standing.confident_faults or (standing.fix and not standing.fix.withheld):
        return None
    if is_investigated_on_request(record.incident):
        return None
    is_read_again = _sequence(record.latest("diagnosis.made")) > _sequence(record.latest("model.started"))
    may_continue = not _is_fixing(record) and _automatic_since(record, 0) < MAX_AUTOMATIC
    return standing if is_read_again and may_continue else None


def describe_developments(record: IncidentRecord) -> tuple[str, ...]:
    """Describe the failed fixes and the new alerts that the model's current conclusion does not account for.

    The sentences contain untrusted text.
    """
    standing = record.standing_investigation
    starts = {each.payload["number"]: each.sequence for each in record.of_kind("model.started")}
    return _developments_after(record, starts.get(standing.number, 0) if standing else 0)


def list_conversation_so_far(record: IncidentRecord) -> tuple[ModelInvestigation, ...]:
    """Return the investigation with the current conclusion, after those that it continues."""
    by_number = {each.number: each for each in record.model_investigations}
    chain: list[ModelInvestigation] = []
    investigation = record.standing_investigation
    while investigation is not None:
        chain.insert(0, investigation)
        investigation = by_number.get(investigation.continues) if investigation.continues else None
    return tuple(chain)


def list_explained_services(done: ModelInvestigation, seen: Observations) -> tuple[ServiceName, ...]:
    """Return the services whose alerts fit a conclusion: the faulty ones, those on them, and their dependents.

    The result has all names of each service, in lower case.
    """
    graph = build_call_graph(seen)
    faulty = {name for fault in done.faults for name in (fault.service, fault.link_to) if name}
    faulty |= {service.name for service in seen.topology.services if not faulty.isdisjoint(service.runs_on)}
    affected = faulty.union(*map(graph.dependents, faulty))
    aliases = {alias for alias, name in seen.topology.main_names().items() if name in affected}
    return tuple(sorted(ServiceName(name.lower()) for name in {*affected, *aliases}))


def _sequence(event: Event | None) -> int:
    """Return an event's position in the ledger, or 0 if there is no such event."""
    return event.sequence if event else 0


def _requests_by_people(record: IncidentRecord) -> list[int]:
    return [each.sequence for each in record.of_kind("investigation.requested") if each.actor != "response"]


def _is_requested(record: IncidentRecord, last_start: int) -> bool:
    """Return whether a person's request is due. It waits for the diagnosis that it causes, if there will be one."""
    last_diagnosis = _sequence(record.latest("diagnosis.made"))
    agents_wait = find_agents_option(record) is not None
    return any(each > last_start and (agents_wait or each < last_diagnosis) for each in _requests_by_people(record))


def _has_unfinished_request(record: IncidentRecord, last_start: int) -> bool:
    """Return whether the investigation that a person asked for was interrupted, or was followed by a failed fix."""
    if is_awaiting_request(record) or last_start <= _sequence(record.reopened):
        return False
    was_interrupted = _sequence(record.latest("model.finished")) < last_start
    return (was_interrupted or any(_failed_fixes(record, last_start))) and _automatic_since(record, 0) < MAX_AUTOMATIC


def _has_become_urgent(record: IncidentRecord, last_start: int) -> bool:
    """Return whether the last investigation found no answer without the reserved budget, which is now available."""
    if record.incident.severity not in URGENT or last_start <= _sequence(record.reopened):
        return False
    last = record.model_investigations[-1]
    return not (last.was_urgent or last.is_decided)


def _automatic_since(record: IncidentRecord, sequence: int) -> int:
    """Count the investigations since an event that no person requested."""
    starts, requests = [each.sequence for each in record.of_kind("model.started")], _requests_by_people(record)
    return sum(
        start > sequence and not any(previous < request < start for request in requests)
        for previous, start in pairwise((0, *starts))
    )


def _is_fixing(record: IncidentRecord) -> bool:
    """Return whether an action is ordered, running or being verified, so that the data is about to change."""
    has_ended = any(map(_ends_fix, record.newest_investigation.of_kind("stage.finished")))
    now = record.events[-1].occurred_at
    return record.waiting_order(now) is not None or (record.is_acting(now) and not has_ended)


def _ends_fix(finished: Event) -> bool:
    """Return whether the end of a stage is the end of a fix, because it was verified or could not be applied."""
    stage = finished.payload["stage"]
    return stage == "verify" or (stage == "execute" and finished.payload["next"] == "stop")


def _developments_after(record: IncidentRecord, sequence: int) -> tuple[str, ...]:
    since = max(sequence, _sequence(record.reopened))
    return *_failed_fixes(record, since), *_new_alerts(record, since)


def _failed_fixes(record: IncidentRecord, since: int) -> Iterator[str]:
    """Describe each fix that has ended. The incident is still open, so none of them has ended it."""
    for finished in filter(_ends_fix, record.of_kind("stage.finished")):
        if finished.sequence <= since:
            continue
        then = IncidentRecord(record.incident, tuple(e for e in record.events if e.sequence <= finished.sequence))
        run = then.newest_investigation
        output = f" {run.receipt.output}" if run.receipt and run.receipt.output else ""
        if finished.payload["stage"] == "verify" and (applied := list_attempts(run)):
            yield (
                f"This fix did not end the incident: {text.describe_actions(applied[-1].steps)}. Its verification "
                f"ended at {finished.occurred_at:%H:%M:%S}. {then.status_reason}{output}"
            )
        elif _was_refused_by_target(run):
            yield f"This fix could not be carried out: {text.describe_plan(then.chosen)}. {then.status_reason}{output}"


def _was_refused_by_target(run: IncidentRecord) -> bool:
    """Return whether an action failed at its target. After a dry run or an unknown outcome, no other fix is sought."""
    is_refused = any(event.actor == "executor" for event in run.of_kind("action.refused"))
    return is_refused or (run.receipt is not None and run.receipt.ended in ("refused", "half_done"))


def _new_alerts(record: IncidentRecord, since: int) -> Iterator[str]:
    """Describe each alert that the model has not seen, and that its current conclusion does not explain."""
    if (standing := record.standing_investigation) is None:
        return
    joined = record.of_kind("alert.grouped")
    known = {_rule_and_service(each) for each in joined if each.sequence <= since}
    for event in joined:
        rule, service = _rule_and_service(event)
        if (rule, service) not in known and service.lower() not in standing.explains:
            known.add((rule, service))
            yield f"A new alert joined at {event.occurred_at:%H:%M:%S}: {rule} of {service or 'an unknown service'}."


def _rule_and_service(joined: Event) -> tuple[str, str]:
    return str(joined.payload["name"]), str(joined.payload["service"] or "")
