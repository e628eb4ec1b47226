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

    def covers(self, facts: IncidentFacts) -> bool:
        """Return whether an incident is in one of the services, or one of the people was paged or responded."""
        if not self.services.isdisjoint((*facts.services, *(facts.former_services or ()))):
            return True
        involved = (facts.response.responder, *(page.recipient for page in facts.response.pages))
        return not self.people.isdisjoint(map(str.lower, involved))


def select_incidents(
    history: ImpactHistory, period: Period, within: Within = None, team: TeamScope | None = None
) -> list[IncidentFacts]:
    """Return the real and the demo incidents that were opened in a period, oldest first."""
    incidents = [facts for facts in history.incidents.values() if period.holds(facts.counted_at) and facts.counts]
    if within is not None:
        incidents = [facts for facts in incidents if facts.is_within(within)]
    if team is not None:
        incidents = [facts for facts in incidents if team.covers(facts)]
    return sorted(incidents, key=attrgetter("first_sequence"))
