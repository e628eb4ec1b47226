"""Drops the observations that are too small, or that repeat a stronger one."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from incident_commander.core.texts.wording import join_with_and
from incident_commander.core.utilities.grouping import deduplicate_by_key, group_by

from .observation import Observation

MIN_SIZE = 0.15
"""The smallest size that is kept. A smaller observation is mostly one that came too early or too late to be a cause."""
_MAX_NAMED_HOSTS = 3


def keep_strongest_observations(observations: Iterable[Observation]) -> list[Observation]:
    """Return the strongest observation of each kind, component, source and signal."""
    large_enough = [each for each in observations if each.size >= MIN_SIZE]
    strongest_first = sorted(large_enough, key=build_strength_sort_key)
    return deduplicate_by_key(strongest_first, lambda seen: (seen.kind, seen.about, seen.source, seen.signal))


def build_strength_sort_key(observation: Observation) -> tuple[float, bool, int, str]:
    """Return a sort key. Among about equally strong observations, first-hand ones and short ones come first."""
    is_second_hand = observation.source != observation.about
    return -round(observation.strength, 2), is_second_hand, len(observation.what), observation.what


def combine_alike_observations(observations: Iterable[Observation]) -> list[Observation]:
    """Return one observation on hosts for each kind, component and victim. Those that have ended stay apart."""
    strongest_first = sorted(observations, key=build_strength_sort_key)
    alike = group_by(strongest_first, lambda seen: (seen.kind, seen.about, seen.victims[:1], seen.is_ongoing))
    return [_combine_observations(group) for group in alike.values()]


def _combine_observations(alike: Sequence[Observation]) -> Observation:
    """Return the strongest of the same observations, with the cures of all. They concern several files or hosts."""
    strongest = alike[0]
    if strongest.advice is None:
        return strongest
    advice = [each.advice for each in alike if each.advice and each.is_vague == strongest.is_vague]
    cures = tuple(dict.fromkeys(cure for each in advice for cure in each.cures))
    other_hosts = sorted({each.host for each in advice} - {strongest.advice.host})[:_MAX_NAMED_HOSTS]
    what = f"{strongest.what} (likewise on {join_with_and(other_hosts)})" if other_hosts else strongest.what
    return replace(strongest, what=what, advice=replace(strongest.advice, cures=cures))
