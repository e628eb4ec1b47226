"""Drops the observations that are too small, or that repeat a stronger one."""

from collections.abc import Iterable

from .observation import Observation

MIN_SIZE = 0.15
"""The smallest size that is kept. A smaller observation is mostly one that came too early or too late to be a cause."""


def keep_strongest_observations(observations: Iterable[Observation]) -> list[Observation]:
    """Return the strongest observation of each kind, component, source and signal."""
    large_enough = [each for each in observations if each.size >= MIN_SIZE]
    strongest: dict[tuple[str, ...], Observation] = {}
    for each in sorted(large_enough, key=build_strength_sort_key):
        strongest.setdefault((each.kind, each.about, each.source, each.signal), each)
    return list(strongest.values())


def build_strength_sort_key(observation: Observation) -> tuple[float, bool, int, str]:
    """Return a sort key. Among about equally strong observations, first-hand ones and short ones come first."""
    is_second_hand = observation.source != observation.about
    return -round(observation.strength, 2), is_second_hand, len(observation.what), observation.what
