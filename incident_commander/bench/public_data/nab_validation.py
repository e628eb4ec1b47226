"""Cross-validates NAB's threshold: each group of series is scored with the threshold fitted on all other groups."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np

from incident_commander.core.base import Value
from incident_commander.core.utilities.grouping import group_pairs

from .nab_corpus import CostMatrix, LabelledSeries
from .nab_scoring import ScoredSeries, compute_nab_score, find_best_threshold


class CrossValidation(Value):
    """The scores for each profile. Each series is scored with a threshold that was fitted on the other groups.

    Attributes:
        profiles: The scores of all series together.
        groups: The scores of each group that has a labelled window. False detections in other groups count only in
            `profiles`.
    """

    profiles: Mapping[str, float]
    groups: Mapping[str, Mapping[str, float]]


def cross_validate_threshold(
    scored: Sequence[ScoredSeries], groups: Sequence[str], profiles: Mapping[str, CostMatrix]
) -> CrossValidation | None:
    """Cross-validate by leaving out each group in turn. Return None if fewer than two groups have a labelled window.

    Args:
        groups: The group of each series.
    """
    members = group_pairs(zip(groups, scored, strict=True))
    by_group: dict[str, dict[str, float]] = {
        group: {} for group, own in members.items() if any((series.window >= 0).any() for series in own)
    }
    if len(by_group) < 2:
        return None
    totals: dict[str, float] = {}
    for profile, costs in profiles.items():
        pooled: list[ScoredSeries] = []
        for group, own in members.items():
            others = [series for other in members if other != group for series in members[other]]
            threshold = find_best_threshold(others, costs)
            pooled += [replace(series, scores=series.scores - threshold) for series in own]
            if group in by_group:
                by_group[group][profile] = compute_nab_score(own, costs, threshold)
        totals[profile] = compute_nab_score(pooled, costs, 0.0)
    return CrossValidation(profiles=totals, groups=by_group)


def get_series_folder(series: LabelledSeries) -> str:
    """Return the name of the folder that contains a series."""
    return series.name.partition("/")[0]


def describe_sampling_interval(series: LabelledSeries) -> str:
    """Return the median time between the rows of a series, such as `300 s`."""
    steps = np.diff(series.timestamps)
    return f"{np.median(steps):.0f} s" if steps.size else "one row"
