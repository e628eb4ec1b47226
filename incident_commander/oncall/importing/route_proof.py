"""Passes the old tool's recent alerts through the routes as they would be saved, and compares who is paged.

It compares the people of all steps, as if nobody acknowledged. It does not compare when or how they are paged.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import chain
from typing import Literal

from incident_commander.core.alert import Severity
from incident_commander.core.base import Value
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import format_count
from incident_commander.core.utilities.grouping import group_by
from incident_commander.core.utilities.shortening import flatten_text, shorten_text

from ..matching import RouteCriteria
from ..routes.route import Route
from ..routes.routing import Routing
from .model import ImportedTarget, Organisation, RecentAlert
from .sources.recent_alerts import RECENT_PERIOD

MAX_TITLE_CHARACTERS = 50
MAX_NAMED_PEOPLE = 10
"""How many people one sentence lists. The API returns all of them."""
MAX_SUMMARY_PEOPLE = 3
"""How many people a sentence of the summary lists, so that it fits on two lines."""

Outcome = Literal["lost", "extra", "same"]
_OUTCOMES: tuple[Outcome, ...] = ("lost", "extra", "same")


class AlertComparison(Value):
    """Who is paged for some recent alerts that have the same result.

    Attributes:
        outcome: `lost` if somebody would no longer be paged, or else `extra` if somebody else would be paged too.
        title: The title of one of the alerts.
        there, here: The people who are paged in the old tool and in Incident Commander. A schedule stands for its
            people if it is not known who was on call.
        routes: The saved routes that the alerts take. There are none if the alerts cannot be received.
    """

    outcome: Outcome
    title: str
    alerts: int
    there: tuple[str, ...]
    here: tuple[str, ...]
    routes: tuple[str, ...]

    def summarise(self, max_names: int = MAX_SUMMARY_PEOPLE) -> str:
        """Return one sentence with the difference, or with the people who are paged if there is none."""
        subject = f"“{self.title}”" + (f" and {self.alerts - 1:,} more" if self.alerts > 1 else "")
        verb, names = {
            "lost": ("would not page", [name for name in self.there if name not in self.here]),
            "extra": ("would also page", [name for name in self.here if name not in self.there]),
            "same": ("would still page", list(self.here)),
        }[self.outcome]
        return f"{subject} {verb} {_format_people(names, max_names)}."

    def describe(self, tool: str) -> str:
        """Return the result in words, beginning with the difference."""
        sides = f" Paged in {tool}: {_format_people(self.there)}. Paged here: {_format_people(self.here)}."
        route = f"Route: {'; '.join(self.routes)}." if self.routes else "Incident Commander cannot receive it."
        return f"{self.summarise(MAX_NAMED_PEOPLE)}{'' if self.outcome == 'same' else sides} {route}"


class RouteProof(Value):
    """The comparison of who is paged for the old tool's recent alerts.

    Attributes:
        is_complete: Whether there were recent alerts, and all of them would page the same people.
        comparisons: The results, with lost pages first.
        unproven_routes: The saved routes that none of the alerts takes.
    """

    verdict: str
    is_complete: bool = False
    comparisons: tuple[AlertComparison, ...] = ()
    unproven_routes: tuple[str, ...] = ()

    def summarise_differences(self) -> list[str]:
        """Return a short sentence for each difference, with lost pages first."""
        return [comparison.summarise() for comparison in self.comparisons if comparison.outcome != "same"]

    def describe(self, tool: str, *outcomes: Outcome) -> list[str]:
        """Return a text for each comparison with one of these outcomes."""
        return [comparison.describe(tool) for comparison in self.comparisons if comparison.outcome in outcomes]


def compare_recent_alerts(
    organisation: Organisation, routing: Routing, people: Mapping[str, str], schedules: Mapping[str, str]
) -> RouteProof:
    """Compare who was paged for each recent alert with who would be paged. Call it in a thread.

    Args:
        routing: The routes as they would be saved.
        people, schedules: The names in those routes, by the old tool's IDs.
    """
    routes = routing.file.routes if routing.file else ()
    labels = {id(route): route.format_label(number) for number, route in enumerate(routes, 1)}
    replay = _Replay(organisation, routing, people, schedules, labels)
    results = filter(None, map(replay.compare, organisation.history.alerts))
    alike = group_by(results, lambda result: (result.outcome, result.there, result.here, result.routes))
    if not alike:
        return RouteProof(verdict=f"The routes are unproven, because {_explain_missing_alerts(organisation)}.")
    comparisons = [same[0].updated({"alerts": len(same)}) for same in alike.values()]
    comparisons.sort(key=lambda one: (_OUTCOMES.index(one.outcome), bool(one.here), -one.alerts))
    taken = {label for comparison in comparisons for label in comparison.routes}
    unproven = tuple(label for label in labels.values() if label not in taken)
    unchecked = len(organisation.history.alerts) - sum(comparison.alerts for comparison in comparisons)
    sentences = [_describe_outcomes(comparisons)]
    if unchecked:
        sentences.append(f"{format_count(unchecked, 'more alert')} could not be checked.")
    if unproven:
        sentences.append(f"No recent alert takes {len(unproven):,} of the {len(labels):,} routes.")
    return RouteProof(
        verdict=" ".join(sentences),
        is_complete=not unchecked and comparisons[0].outcome == "same",
        comparisons=tuple(comparisons),
        unproven_routes=unproven,
    )


@dataclass(frozen=True, slots=True)
class _Replay:
    organisation: Organisation
    routing: Routing
    people: Mapping[str, str]
    schedules: Mapping[str, str]
    labels: Mapping[int, str]

    def compare(self, recent: RecentAlert) -> AlertComparison | None:
        """Return the result for an alert, or None if its content or its old escalation is not known."""
        there = self._find_people_there(recent)
        title = shorten_text(flatten_text(recent.title), MAX_TITLE_CHARACTERS)
        if there is not None and not recent.can_arrive:
            return AlertComparison(
                outcome="lost" if there else "same",
                title=title,
                alerts=1,
                there=tuple(sorted(there)),
                here=(),
                routes=(),
            )
        if there is None or not recent.alerts:
            return None
        first, here, routes = self._find_people_here(recent)
        # An acknowledgement may have ended the old escalation, so its later steps are missing from a record of it.
        expected = here if recent.notified is None else first
        outcome: Outcome = "same"
        if there - here:
            outcome = "lost"
        elif expected - there:
            outcome = "extra"
        return AlertComparison(
            outcome=outcome,
            title=title,
            alerts=1,
            there=tuple(sorted(there)),
            here=tuple(sorted(expected | (here & there))),
            routes=routes,
        )

    def _find_people_here(self, recent: RecentAlert) -> tuple[set[str], set[str], tuple[str, ...]]:
        """Return the people of the first steps, the people of all steps, and the routes that an alert takes."""
        first: set[str] = set()
        later: set[str] = set()
        routes: dict[str, None] = {}
        for criteria in map(RouteCriteria.of, recent.alerts):
            for route in self.routing.routes_for(criteria, recent.at):
                routes[self.labels[id(route)]] = None
                steps = _list_reached_steps(route, criteria.severity, recent)
                first |= self._expand(chain(*steps[:1]), recent.at)
                later |= self._expand(chain(*steps[1:]), recent.at)
        return set(filter(self._can_be_paged, first)), set(filter(self._can_be_paged, first | later)), tuple(routes)

    def _find_people_there(self, recent: RecentAlert) -> set[str] | None:
        if recent.notified is not None:
            return {self.people[user] for user in recent.notified if user in self.people}
        if recent.escalation is None:
            return set()
        escalation = next((one for one in self.organisation.escalations if one.id == recent.escalation), None)
        if escalation is None:
            return None
        people = set(escalation.unlisted_people)
        for step in escalation.steps if recent.escalates else escalation.steps[:1]:
            if step.threshold and not recent.can_reach(step.threshold.min_alerts):
                break
            for target in step.targets:
                people |= self._expand(self._list_names(target), recent.at)
        return people

    def _list_names(self, target: ImportedTarget) -> list[str]:
        """Return a target's names from the old tool's own data, because a team may have been edited here."""
        if target.kind == "person":
            return [self.people[target.id]] if target.id in self.people else []
        if target.kind == "team":
            members = next((team.members for team in self.organisation.teams if team.id == target.id), ())
            return [self.people[member] for member in members if member in self.people]
        if target.id not in self.schedules:
            return []
        name = self.schedules[target.id]
        if target.kind == "schedule" or self.routing.file is None:
            return [name]
        return [backup for backup, schedule in self.routing.file.schedules.items() if schedule.backup_of == name][:1]

    def _expand(self, names: Iterable[str], at: datetime) -> set[str]:
        """Replace teams by their members, and schedules by whoever was on call, if that is known."""
        people: set[str] = set()
        on_call = self.routing.on_call
        for name in self.routing.members(*names):
            is_known = on_call is not None and name in on_call.schedules and on_call.is_known(name)
            people.update((self.routing.names_of(name, at) if is_known else ()) or [name])
        return people

    def _can_be_paged(self, name: str) -> bool:
        """Count an address whose service is not connected yet, because the preview warns of that separately."""
        recipient = self.routing.by_name.get(name)
        return recipient is None or recipient.is_reachable or bool(recipient.unconnected)


def _list_reached_steps(route: Route, severity: Severity, recent: RecentAlert) -> list[tuple[str, ...]]:
    """Return the names in each step that an alert reaches if nobody acknowledges it."""
    if not route.is_notified_at(severity):
        return []
    steps = []
    for names, options in zip(route.step_names, route.step_options, strict=True):
        if not recent.can_reach(options.min_alerts):
            break
        steps.append(names)
    return steps if route.is_urgent_at(severity) else steps[:1]


def _explain_missing_alerts(organisation: Organisation) -> str:
    history = organisation.history
    if history.failure:
        return f"the recent alerts could not be read: {history.failure}"
    if history.alerts:
        return "none of the recent alerts could be checked"
    return f"{organisation.tool} has no alerts from the last {RECENT_PERIOD.days} days"


def _describe_outcomes(comparisons: Sequence[AlertComparison]) -> str:
    lost, extra, same = (sum(one.alerts for one in comparisons if one.outcome == outcome) for outcome in _OUTCOMES)
    if lost or extra:
        return (
            f"Of {format_count(lost + extra + same, 'recent alert')}, {lost:,} would lose a page, "
            f"{extra:,} would page more people, and {same:,} would page the same people."
        )
    subject = "The only recent alert" if same == 1 else f"All {same:,} recent alerts"
    return f"{subject} would page the same people."


def _format_people(names: Sequence[str], max_names: int = MAX_NAMED_PEOPLE) -> str:
    return format_shortened_list(names, max_names) or "nobody"
