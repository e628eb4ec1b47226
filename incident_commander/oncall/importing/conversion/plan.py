"""Merges an organisation from another on-call tool into the routes. Nothing is saved, fetched or sent."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.oncall.override import Override
from incident_commander.oncall.routes.documents import (
    PLACEHOLDER,
    Document,
    build_routes_document,
    parse_routes_document,
    replace_urls,
)
from incident_commander.oncall.routes.routing_file import RoutingError, RoutingFile

from ..model import ImportedTarget, ImportFinding, Organisation
from .escalations import EscalationTimeline, build_route_steps
from .leftovers import settle_leftovers
from .memory import ImportMemory
from .merging import ORIGIN, Merge
from .people import merge_people
from .route_findings import report_saved_routes
from .route_order import merge_routes
from .rules import RuleConverter
from .targets import Targets
from .widening import remove_doubtful_mutes

_LAST_ROUTE = "All other alerts"
_HIDDEN_URL = "https://saved.invalid/"
"""What precedes a placeholder while a document is validated, because a calendar's address must be a URL."""


@dataclass(frozen=True, slots=True)
class ImportPlan:
    """The result of an import, if it is saved.

    Attributes:
        routes: The merged and valid routes. The placeholders of the present routes are unchanged.
        findings: Everything that could not be read or converted exactly.
        people: The name of each person in `routes`, by their ID in the old tool. `schedules` is the same for schedules.
            Both include the entries that were removed here, and that are therefore not in `routes`.
        overwrites: A sentence for each local change that would be lost, and each own route that would get other alerts.
        unedited: The old tool's version of each schedule whose local edit is kept.
        partly_read: The schedules whose overrides could not be read, and which keep those of the last import.
        memory: What the next import needs to know about this one, apart from its overrides.
    """

    routes: Document
    overrides: tuple[Override, ...]
    findings: tuple[ImportFinding, ...]
    people: Mapping[str, str]
    schedules: Mapping[str, str]
    overwrites: tuple[str, ...]
    unedited: Mapping[str, Document]
    partly_read: frozenset[str]
    memory: ImportMemory

    def routing_file(self) -> RoutingFile:
        """Return the routes for computing shifts. They cannot page anybody, because their saved URLs are hidden."""
        return _file_of(self.routes)


def plan_import(
    organisation: Organisation,
    current: Document | None,
    now: datetime,
    accounts: Sequence[str] = (),
    memory: ImportMemory | None = None,
    in_overrides: Collection[str] = (),
    same_people: Sequence[str] = (),
) -> ImportPlan:
    """Return the routes with the organisation merged into them, and what to report about that.

    Args:
        current: The editor's document, with placeholders for URLs. It is not changed.
        accounts: The names of the accounts, so that no imported person is mistaken for the owner of one.
        memory: What the last import from this tool produced.
        in_overrides: The people and schedules in the overrides that were added here. They are never removed.
        same_people: The pairs `USER=PERSON` of which an admin has confirmed that each is one person.

    Raises:
        RoutingError: The organisation has nobody who could be paged, or a pair is not valid.
    """
    if not organisation.people:
        raise RoutingError(f"{organisation.tool} returned no users; check that the API key has permission to read them")
    organisation = remove_doubtful_mutes(organisation)
    merge = Merge(organisation.tool, _validate_document(current) if current else {}, accounts, memory or ImportMemory())
    imported_before = {each.get(ORIGIN) for each in merge.section("people").values()}
    people = merge_people(merge, list({each.id: each for each in organisation.people}.values()), accounts, same_people)
    targets = Targets(merge, organisation, people, now)
    rules = RuleConverter(merge, organisation, targets)
    stand_in = rules.fallback or _anybody(merge, people, targets)
    order = merge_routes(
        merge,
        rules.routes(stand_in),
        lambda: build_route_steps(stand_in, targets, "last", _LAST_ROUTE) | {"name": _LAST_ROUTE, "repeat": True},
    )
    settle_leftovers(merge, in_overrides)
    report_saved_routes(merge, organisation.rules, rules.without_people)
    read = (
        each
        for each in _relevant_findings(organisation)
        if merge.origin("person", each.left_out) not in imported_before
    )
    unread_ids = {schedule.id for schedule in organisation.schedules if schedule.unread != "nothing"}
    return ImportPlan(
        routes=_validate_document(merge.document),
        overrides=tuple(targets.overrides),
        findings=tuple(dict.fromkeys((*read, *merge.findings, *_general_findings(organisation)))),
        people=people,
        schedules=targets.schedules,
        overwrites=tuple(dict.fromkeys(merge.overwrites)),
        unedited={name: each for name, each in merge.edited.items() if name in merge.section("schedules")},
        partly_read=frozenset(name for old_id, name in targets.schedules.items() if old_id in unread_ids),
        memory=ImportMemory(entries=merge.versions.entries, routes=order),
    )


def _anybody(merge: Merge, people: Mapping[str, str], targets: Targets) -> EscalationTimeline:
    """Return a timeline with the first schedule, or else with the first person who has a channel."""
    if targets.schedules:
        return EscalationTimeline({0: (ImportedTarget(kind="schedule", id=next(iter(targets.schedules))),)})
    reachable = (old_id for old_id, name in people.items() if merge.section("people").get(name, {}).get("notify"))
    return EscalationTimeline({0: (ImportedTarget(kind="person", id=next(reachable, next(iter(people)))),)})


def _relevant_findings(organisation: Organisation) -> list[ImportFinding]:
    """Return the importer's findings, without those about the steps of escalations that are not imported."""
    used = {each.escalation for each in organisation.rules}
    unused = {each.name for each in organisation.escalations} - {
        each.name for each in organisation.escalations if each.id in used
    }
    return [each for each in organisation.findings if each.kind != "escalation" or each.subject not in unused]


def _general_findings(organisation: Organisation) -> list[ImportFinding]:
    problem = (
        "Routes ignore letter case and accept common synonyms. "
        "If nobody is on call in a route's only step, everybody is paged."
    )
    advice = "Check the routes of your most important alerts on the Escalation tab of the On call page."
    finding = ImportFinding(kind="rule", subject="All rules", problem=problem, advice=advice, affects_paging=False)
    return [finding] if organisation.rules else []


def _validate_document(document: Document) -> Document:
    """Return a validated copy of a document with placeholders, in the form in which the editor returns it."""
    return replace_urls(build_routes_document(_file_of(document)), lambda url, _: url.removeprefix(_HIDDEN_URL))


def _file_of(document: Document) -> RoutingFile:
    def as_url(url: str, _key: str) -> str:
        return _HIDDEN_URL + url if url.startswith(PLACEHOLDER) else url

    return parse_routes_document(replace_urls(document, as_url))
