"""Decides which release, if any, caused an incident."""

from dataclasses import dataclass, replace

from ....domain.base import ServiceName
from ....domain.telemetry import Change, Observations
from ...call_graph import CallGraph
from ...clues import SLIGHT, STRONG, SUPPORTING, Clue
from ...first_symptoms import FirstSymptoms
from .aftermath import aftermath, harms_around, only_affected
from .cohorts import releases_in
from .differences import differences, is_compared

_BLAMED = 0.35
"""The minimum evidence score at which the most likely release is blamed."""
RIVAL = 0.75
"""A release is also a possible cause if it has at least this share of the best release's evidence score."""
_CLEAR_LEAD = 0.4
"""The evidence is conclusive if a release's score exceeds all other scores by this margin."""
_SURE = 0.5
"""A blamed release is marked as doubtful if its certainty is below this value."""
_INHERITED = 0.4
"""The factor that reduces a release's evidence score if another release may have caused its symptoms.

It applies if the release became unhealthy after another release did, or at the same time as the release of a
dependency.
"""
_TOGETHER_SECONDS = 90.0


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
        return max(clues, key=lambda clue: clue.strength).at or 0.0 if clues else self.change.at.timestamp()


def judge_releases(observations: Observations, graph: CallGraph, first: FirstSymptoms) -> tuple[JudgedRelease, ...]:
    """Return the releases around an incident, the likeliest cause first. At most one is blamed.

    A release that began clearly after the first symptoms is left out.
    """
    releases = [each for each in releases_in(observations, graph) if not first.precede(each.change)]
    if not releases:
        return ()
    harms = harms_around(releases, observations.metrics, graph)
    alone = [
        JudgedRelease(
            each.change,
            each.service,
            _graded(differences(each)),
            aftermath(each, harms, graph),
            only_affected(each, harms),
            is_compared(each),
        )
        for each in releases
    ]
    best, *others = sorted((_among(each, alone, graph) for each in alone), key=lambda each: -each.support)
    if best.support < _BLAMED:
        return (best, *others)
    lead = min(1.0, (best.support - max((each.support for each in others), default=0.0)) / _CLEAR_LEAD)
    certainty = min(1.0, best.support) * (1.0 + lead) / 2
    return (
        replace(best, certainty=certainty, is_blamed=True, is_doubtful=certainty < _SURE),
        *(
            replace(each, certainty=certainty * each.support / best.support, is_doubtful=True)
            if each.support >= RIVAL * best.support
            else each
            for each in others
        ),
    )


def _graded(clues: tuple[Clue, ...]) -> tuple[Clue, ...]:
    """Return the three clearest differences between the new and the old instances.

    The second and third get little weight, because a single defect usually shows in many metrics.
    """
    distinct = {clue.what: clue for clue in clues}.values()
    grades = zip(distinct, (1.0, SLIGHT, SLIGHT), strict=False)
    return tuple(replace(clue, strength=grade * clue.strength) for clue, grade in grades)


def _among(release: JudgedRelease, every: list[JudgedRelease], graph: CallGraph) -> JudgedRelease:
    """Return the release, with its evidence reduced if another release may have caused its symptoms."""
    below = graph.dependencies(release.service)
    for other in every:
        lag = release.onset - other.onset
        came_first = lag > _TOGETHER_SECONDS or (other.service in below and lag >= -_TOGETHER_SECONDS)
        if (
            came_first
            and other.fit >= SUPPORTING * release.fit
            and other.difference >= max(SUPPORTING, RIVAL * release.difference)
        ):
            weaker = tuple(replace(clue, strength=_INHERITED * clue.strength) for clue in release.differences)
            return replace(release, differences=weaker)
    return release
