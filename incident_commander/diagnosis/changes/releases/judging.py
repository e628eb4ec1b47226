"""Decides which release, if any, caused an incident."""

from dataclasses import dataclass, replace

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Change, Observations
from incident_commander.diagnosis.call_graph import CallGraph
from incident_commander.diagnosis.clues import SLIGHT, STRONG, SUPPORTING, Clue
from incident_commander.diagnosis.first_symptoms import FirstSymptoms

from .aftermath import affects_old_instances, find_aftermath_clues
from .cohorts import find_latest_releases
from .differences import find_cohort_differences, is_compared
from .regressions import find_release_regressions

_MIN_BLAMED_SUPPORT = 0.35
"""The minimum evidence score at which the most likely release is blamed."""
RIVAL = 0.75
"""A release is also a possible cause if it has at least this share of the best release's evidence score."""
_CONCLUSIVE_MARGIN = 0.4
"""The evidence is conclusive if a release's score exceeds all other scores by this margin."""
_MIN_CERTAINTY = 0.5
"""A blamed release is marked as doubtful if its certainty is below this value."""
_INHERITED_FACTOR = 0.4
"""The factor that reduces a release's evidence score if another release may have caused its symptoms.

It applies if the release became unhealthy after another release did, or at the same time as the release of a
dependency.
"""
_SIMULTANEOUS_SECONDS = 90.0
"""Onsets that are at most this far apart count as simultaneous, because metrics are compared minute by minute."""
_DIFFERENCE_WEIGHTS = (1.0, SLIGHT, SLIGHT)
"""The weights of the clearest differences. The later ones are low, because one defect usually shows in many metrics."""


@dataclass(frozen=True, slots=True)
class JudgedRelease:
    """The measured evidence about one release.

    Attributes:
        differences: The ways in which its new instances are worse than the old ones, clearest first.
        aftermath: The problems that began with the release, in its own service or in another.
        is_shared: Whether its service has a problem that also affects the old instances.
        is_compared: Whether its new instances served requests alongside old ones.
        is_doubtful: Whether another release fits about as well, or the only evidence is a weak match in timing.
        certainty: The confidence that this release is the cause, in [0, 1]. It is 0 unless the release is blamed or is
            a close second.
    """

    change: Change
    service: ServiceName
    differences: tuple[Clue, ...]
    aftermath: tuple[Clue, ...]
    is_shared: bool
    is_compared: bool
    certainty: float = 0.0
    is_blamed: bool = False
    is_doubtful: bool = False

    @property
    def difference(self) -> float:
        """How clearly the new instances are worse, in [0, 1]."""
        return min(1.0, sum(clue.strength for clue in self.differences))

    @property
    def fit(self) -> float:
        """How well the release's location and timing match the problems that were found."""
        return sum(clue.strength for clue in self.aftermath)

    @property
    def support(self) -> float:
        """The combined evidence score. A comparison with old instances has more weight than a match in timing."""
        return self.difference + STRONG * self.fit

    @property
    def onset(self) -> float:
        """When the release began to have an effect, in seconds since the epoch."""
        clues = (*self.differences[:1], *self.aftermath[:1])
        if not clues:
            return self.change.at.timestamp()
        return max(clues, key=lambda clue: clue.strength).at or 0.0


def judge_releases(telemetry: Observations, graph: CallGraph, first: FirstSymptoms) -> tuple[JudgedRelease, ...]:
    """Return the releases around an incident, the likeliest cause first. At most one is blamed.

    A release that began clearly after the first symptoms is left out.
    """
    releases = [release for release in find_latest_releases(telemetry, graph) if not first.precede(release.change)]
    if not releases:
        return ()
    regressions = find_release_regressions(releases, telemetry.metrics, graph)
    measured = [
        JudgedRelease(
            change=release.change,
            service=release.service,
            differences=_clearest(find_cohort_differences(release)),
            aftermath=find_aftermath_clues(release, regressions, graph),
            is_shared=affects_old_instances(release, regressions),
            is_compared=is_compared(release),
        )
        for release in releases
    ]
    discounted = [_discount_inherited_symptoms(release, measured, graph) for release in measured]
    return _blame_first(sorted(discounted, key=lambda release: -release.support))


def _clearest(clues: tuple[Clue, ...]) -> tuple[Clue, ...]:
    """Return the clearest distinct differences, weighted by their rank."""
    distinct = {clue.what: clue for clue in clues}.values()
    weighted = zip(distinct, _DIFFERENCE_WEIGHTS, strict=False)
    return tuple(replace(clue, strength=weight * clue.strength) for clue, weight in weighted)


def _discount_inherited_symptoms(
    release: JudgedRelease, releases: list[JudgedRelease], graph: CallGraph
) -> JudgedRelease:
    """Return the release, with its evidence reduced if another release may have caused its symptoms."""
    dependencies = graph.dependencies(release.service)
    for other in releases:
        lag = release.onset - other.onset
        came_first = lag > _SIMULTANEOUS_SECONDS
        is_simultaneous_dependency = other.service in dependencies and lag >= -_SIMULTANEOUS_SECONDS
        if (came_first or is_simultaneous_dependency) and _has_comparable_evidence(other, release):
            weaker = tuple(replace(clue, strength=_INHERITED_FACTOR * clue.strength) for clue in release.differences)
            return replace(release, differences=weaker)
    return release


def _has_comparable_evidence(other: JudgedRelease, release: JudgedRelease) -> bool:
    return other.fit >= SUPPORTING * release.fit and other.difference >= max(SUPPORTING, RIVAL * release.difference)


def _blame_first(ranked: list[JudgedRelease]) -> tuple[JudgedRelease, ...]:
    """Blame the first release if the evidence is strong enough, and mark its close rivals as doubtful."""
    best, *others = ranked
    if best.support < _MIN_BLAMED_SUPPORT:
        return tuple(ranked)
    second_support = others[0].support if others else 0.0
    margin = min(1.0, (best.support - second_support) / _CONCLUSIVE_MARGIN)
    # A tie with the second release halves the certainty.
    certainty = min(1.0, best.support) * (1.0 + margin) / 2
    judged = [replace(best, certainty=certainty, is_blamed=True, is_doubtful=certainty < _MIN_CERTAINTY)]
    for other in others:
        if other.support >= RIVAL * best.support:
            judged.append(replace(other, certainty=certainty * other.support / best.support, is_doubtful=True))
        else:
            judged.append(other)
    return tuple(judged)
