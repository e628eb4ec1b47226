"""Registers the rules that score candidate causes, and provides the candidates and the results that they share."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import cached_property

from ...domain.base import ServiceName
from ..anomalies.outliers import outliers
from ..changes.releases.judging import JudgedRelease
from ..changes.review import Review
from ..clues import SLIGHT, Clue, Lead, Passing
from ..meaning.metric_kinds import meaning_of
from .affected_services import is_machine
from .candidates import Candidate, explained_by, further_candidates, load_sources, seen_candidates
from .leads import Leads, read_leads
from .origin.excess_errors import Harm
from .origin.observed_origin import observed_origin
from .reading import ALERT_WAITS_SECONDS, IncidentReading
from .traces.request_changes import RequestChanges, request_changes
from .walk import Walk

_CLEAR = 0.7
"""If any cause reaches this strength, weak signs in other services are treated as side effects or noise."""


@dataclass
class CauseContext:
    """The candidate causes of one incident. `reviews` is filled in once the top suspects are known.

    Attributes:
        from_plugins: The evidence from plugin rules, both for and against causes.
    """

    reading: IncidentReading
    reviews: tuple[Review, ...] = ()
    from_plugins: tuple[Lead, ...] = ()

    @cached_property
    def leads(self) -> Leads:
        """The causes that the rules suggest based on the observations."""
        own = read_leads(self.reading)
        return Leads((*own.leads, *(lead for lead in self.from_plugins if lead.support > 0)), own.passing)

    @cached_property
    def walk(self) -> Walk:
        """The state of each component, and the paths to it from the alerts."""
        return Walk(self.reading)

    def is_end(self, service: ServiceName) -> bool:
        """Return whether the walk ends at a service, because it clearly fails by itself."""
        return service in self.walk.states and self.walk.states[service].is_end

    def is_own_fault(self, service: ServiceName) -> bool:
        """Return whether the walk ends at a fault of a service that load cannot bring about."""
        return self.is_end(service) and not self.walk.states[service].observations[0].is_effect

    @cached_property
    def observed(self) -> tuple[Candidate, ...]:
        """The candidate causes that metrics or leads suggest."""
        return seen_candidates(self.reading, self.leads)

    @cached_property
    def clearly_faulty(self) -> frozenset[ServiceName]:
        """The services with a clear fault."""
        return frozenset(c.service for c in self.observed if max(c.strength, c.lead_strength) >= _CLEAR)

    @cached_property
    def requests(self) -> RequestChanges:
        """The services in which requests became slower or take a different path."""
        seen = self.reading.telemetry
        return request_changes(seen.traces, self.reading.since, seen.logs)

    @cached_property
    def outliers(self) -> dict[ServiceName, Clue]:
        """The clues from outliers, which point to a service without identifying a kind of fault.

        The result is empty if a service has a clear fault or if the traces clearly show the problem.
        """
        seen = self.reading.telemetry
        return (
            {}
            if self.clearly_faulty or self.requests.harm >= _CLEAR
            else outliers(seen.metrics, seen.window.end.timestamp())
        )

    @cached_property
    def candidates(self) -> tuple[Candidate, ...]:
        """All candidate causes.

        These are the candidates in `seen`, plus one candidate for each service that is suspected only because of an
        alert, a clue in `weak_signs`, a change or a trace.
        """
        reading = self.reading
        suspected = {service: at.timestamp() for service, at in reading.alerting.items()}
        suspected |= {
            s: c.at or reading.onset for s, c in self.outliers.items() if not is_machine(s, reading.telemetry)
        }
        suspected |= {
            s: state.observations[0].since for s, state in self.walk.states.items() if state.strength >= SLIGHT
        }
        below = {name for service in reading.alerting for name in reading.graph.dependencies(service)}
        for change in reading.telemetry.changes:
            if (
                reading.first_affected_at
                and change.service in below
                and abs(reading.first_affected_at - change.at.timestamp()) <= ALERT_WAITS_SECONDS
            ):
                suspected[change.service] = reading.first_affected_at
        suspected |= dict.fromkeys(self.requests.suspects(), max(reading.onset, reading.since))
        suspected |= {
            s: reading.first_affected_at or reading.since for s, clue in self.origin.items() if clue.strength > SLIGHT
        }
        suspected |= {service: each.onset or reading.onset for service, each in reading.symptom_alerts.items()}
        suspected |= {c.service: c.onset for c in self.observed if c.service in suspected}
        return (*self.observed, *further_candidates(suspected, self.observed))

    @cached_property
    def load_sources(self) -> dict[ServiceName, ServiceName]:
        """For each overloaded service, the caller whose requests overload it."""
        return load_sources(self.candidates, self.reading.graph, self.reading.deviations)

    @cached_property
    def explained(self) -> dict[Candidate, tuple[float, ServiceName | None]]:
        """For each candidate, the share of its problem that a dependency explains, and the name of that dependency."""
        return {c: explained_by(c, self.candidates, self.reading, self.load_sources) for c in self.candidates}

    @cached_property
    def origin(self) -> dict[ServiceName, Clue]:
        """Clues about the service in which the added latency or errors originate.

        The search starts at the alerting service that is nearest to customers. Caches are excluded, because a failing
        cache still responds quickly. There is no search in a discovered graph, where a missing call would end it.
        """
        reading, seen = self.reading, self.reading.telemetry
        affected = [service for service in reading.alerting if service in reading.graph.callees]
        if not affected or reading.components.is_discovered:
            return {}
        nearest = max(affected, key=lambda s: (s in reading.symptomatic, len(reading.graph.dependencies(s)), s))
        onset = reading.first_affected_at or reading.since
        watched = {meaning_of(name).kind for each in seen.alerts if each.service == nearest for name in each.metrics}
        harm: Harm | None = "latency" if watched == {"latency"} and nearest not in reading.symptomatic else None
        found = observed_origin(seen.metrics, reading.graph, nearest, onset, seen.window.end.timestamp(), harm)
        caches = {service.name for service in seen.topology.services if service.kind == "cache"}
        return {name: clue for name, clue in found.clues.items() if name not in caches} if found else {}

    def passing_at(self, service: ServiceName) -> Passing | None:
        """Return why a service's problem may end by itself. A fault that is no effect of load does not."""
        return None if self.is_own_fault(service) else self.leads.passing_at(service, self.reading.graph)

    def recurs(self, candidate: Candidate) -> str:
        """Return the earlier day on which a candidate's resource was used as much without harm, or an empty string."""
        own, reading = candidate.deviation, self.reading
        return reading.period.recurs(own.series, reading.telemetry.quiet_days) if own and candidate.strength else ""

    def defect_of(self, candidate: Candidate) -> Lead | None:
        """Return the candidate's strongest lead that refers to a defect, or None."""
        return next((lead for lead in self.leads.to(candidate.service, candidate.fault) if lead.defect), None)

    def release_of(self, candidate: Candidate) -> JudgedRelease | None:
        """Return the suspected release that a candidate represents, or None."""
        own = (each for each in self.reading.releases if each.certainty and each.service == candidate.service)
        return next(own, None) if candidate.fault == "bad_deploy" else None

    def reviews_of(self, candidate: Candidate) -> tuple[Review, ...]:
        """Return the reviews of the changes to a candidate's service.

        The result is empty if the candidate is a defect, because the cluster check already identifies the
        responsible rollout.
        """
        own = (review for review in self.reviews if review.service == candidate.service)
        return () if self.defect_of(candidate) else tuple(own)

    def blamed(self, service: ServiceName) -> Review | None:
        """Return the review of the change that is blamed for a service's problem, or None."""
        return next((review for review in self.reviews if review.service == service and review.blamed), None)


CandidateRule = Callable[[Candidate, CauseContext], Iterable[Clue]]
CANDIDATE_RULES: dict[str, CandidateRule] = {}


def rule(function: CandidateRule) -> CandidateRule:
    """Register a rule that judges a proposed cause."""
    CANDIDATE_RULES[function.__name__] = function
    return function
