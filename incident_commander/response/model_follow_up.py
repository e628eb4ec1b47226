"""Decides when a model investigates a real incident, and what it is told when its conversation goes on."""

from collections.abc import Iterator

from ..analysis.call_graph import call_graph
from ..domain.attempts import attempts
from ..domain.base import ServiceName
from ..domain.event import Event
from ..domain.incident import TEST_SOURCE
from ..domain.model_investigation import ModelInvestigation
from ..domain.record import IncidentRecord
from ..domain.telemetry import Observations
from ..domain.texts import wording as text

MOST_UNREQUESTED = 3
"""The number of investigations after which a new suspect or an undecided answer starts no further one."""
MAX_AUTOMATIC = 8
"""The number of investigations after which only a person can start another, even after a failed fix or a restart."""


def is_wanted(record: IncidentRecord) -> bool:
    """Return whether a model should investigate a real incident now, given that the incident has changed."""
    newest, earlier = record.newest_investigation, record.model_investigations
    found = newest.diagnosis
    if found is None or record.incident.sources == (TEST_SOURCE,) or _is_fixing(record):
        return False
    if not earlier:
        return True
    last_start = record.of_kind("model.started")[-1].sequence
    last_diagnosis = record.of_kind("diagnosis.made")[-1].sequence
    requests = (each for each in record.of_kind("investigation.requested") if each.actor != "response")
    if any(last_start < each.sequence < last_diagnosis for each in requests):
        return True
    was_interrupted = all(each.sequence < last_start for each in record.of_kind("model.finished"))
    if was_interrupted or _developments_after(record, last_start):
        return len(earlier) < MAX_AUTOMATIC
    is_diagnosed_again = last_diagnosis > last_start
    has_new_suspect = bool(found.hypotheses) and found.hypotheses[0].service not in earlier[-1].leading
    return len(earlier) < MOST_UNREQUESTED and is_diagnosed_again and (has_new_suspect or not earlier[-1].is_decided)


def developments(record: IncidentRecord) -> tuple[str, ...]:
    """Describe the failed fixes and the new alerts that the model's current conclusion does not account for.

    The sentences contain untrusted text.
    """
    standing = record.standing_investigation
    starts = {each.payload["number"]: each.sequence for each in record.of_kind("model.started")}
    return _developments_after(record, starts.get(standing.number, 0) if standing else 0)


def conversation_so_far(record: IncidentRecord) -> tuple[ModelInvestigation, ...]:
    """Return the investigation with the current conclusion, after those that it continues."""
    by_number = {each.number: each for each in record.model_investigations}
    chain: list[ModelInvestigation] = []
    investigation = record.standing_investigation
    while investigation is not None:
        chain.insert(0, investigation)
        investigation = by_number.get(investigation.continues) if investigation.continues else None
    return tuple(chain)


def explained_services(done: ModelInvestigation, seen: Observations) -> tuple[ServiceName, ...]:
    """Return the services whose alerts fit a conclusion: the faulty ones and those that depend on them.

    The result has all names of each service, in lower case.
    """
    graph = call_graph(seen)
    faulty = {name for fault in done.faults for name in (fault.service, fault.link_to) if name}
    affected = faulty.union(*map(graph.dependents, faulty))
    aliases = {alias for alias, name in seen.topology.main_names().items() if name in affected}
    return tuple(sorted(ServiceName(name.lower()) for name in {*affected, *aliases}))


def _is_fixing(record: IncidentRecord) -> bool:
    """Return whether an action is ordered, running or being verified, so that the data is about to change."""
    is_verified = record.newest_investigation.stage_event("stage.finished", "verify") is not None
    now = record.events[-1].occurred_at
    return record.waiting_order(now) is not None or (record.is_acting(now) and not is_verified)


def _developments_after(record: IncidentRecord, sequence: int) -> tuple[str, ...]:
    reopened = record.reopened
    since = max(sequence, reopened.sequence if reopened else 0)
    return *_failed_fixes(record, since), *_new_alerts(record, since)


def _failed_fixes(record: IncidentRecord, since: int) -> Iterator[str]:
    """Describe each fix whose verification has ended. The incident is still open, so none of them has ended it."""
    verifications = (each for each in record.of_kind("stage.finished") if each.payload["stage"] == "verify")
    for verified in (each for each in verifications if each.sequence > since):
        until_then = tuple(each for each in record.events if each.sequence <= verified.sequence)
        then = IncidentRecord(record.incident, until_then)
        if applied := attempts(then.newest_investigation):
            action = text.action_text(applied[-1].action)
            yield (
                f"This fix did not end the incident: {action}. Its verification ended at "
                f"{verified.occurred_at:%H:%M:%S}. {then.status_reason}"
            )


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
