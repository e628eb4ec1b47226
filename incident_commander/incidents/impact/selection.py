"""Selects the incidents that a figure counts, by period, by the reader's role and by team."""

from operator import attrgetter
from typing import NamedTuple

from .facts import ImpactHistory, IncidentFacts
from .periods import Period

Within = tuple[str, ...] | None
"""The services that a reader's role covers, in lower case, or None for all."""


class TeamScope(NamedTuple):
    """A team's services, and all names of its people, in lower case."""

    services: frozenset[str] = frozenset()
    people: frozenset[str] = frozenset()


class Audience(NamedTuple):
    """Everything that decides which roles and teams count an incident. All names are in lower case.

    Totals are stored for each audience, so they stay valid when roles and teams change.

    Attributes:
        former_services: The names that roles are checked against, or None if no service was renamed.
        people: Those who were paged or responded.
    """

    services: tuple[str, ...]
    former_services: tuple[str, ...] | None
    people: tuple[str, ...]

    def is_selected(self, within: Within, team: TeamScope | None = None) -> bool:
        """Return whether the role covers the incident, and it concerns the team's services or people."""
        established = self.services if self.former_services is None else self.former_services
        if within is not None and not any(name in within for name in established):
            return False
        if team is None:
            return True
        return not (team.services.isdisjoint((*self.services, *established)) and team.people.isdisjoint(self.people))


def find_audience(facts: IncidentFacts) -> Audience:
    """Return the audience of an incident."""
    involved = (facts.response.responder, *(page.recipient for page in facts.response.pages))
    return Audience(facts.services, facts.former_services, tuple(sorted(set(map(str.lower, involved)))))


def select_incidents(
    history: ImpactHistory, period: Period, within: Within = None, team: TeamScope | None = None
) -> list[IncidentFacts]:
    """Return the real and the demo incidents that were opened in a period, oldest first."""
    incidents = [facts for facts in history.incidents.values() if period.holds(facts.counted_at) and facts.counts]
    if within is not None or team is not None:
        incidents = [facts for facts in incidents if find_audience(facts).is_selected(within, team)]
    return sorted(incidents, key=attrgetter("first_sequence"))
