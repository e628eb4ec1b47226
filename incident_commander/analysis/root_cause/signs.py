"""Collects weak signs that say where a problem is but not of what kind, for when no service ran out of anything."""

import math
from collections import defaultdict
from collections.abc import Iterator

from ...domain.base import ServiceName
from ...domain.telemetry import Observations
from ..anomalies.outliers import outliers
from ..call_graph import mentioned
from ..clues import Clue
from ..logs.patterns import Pattern, compared_patterns
from ..logs.vanished import vanished_lines

_NEW_ERRORS = 2.0
_LEAST = 0.3


def weak_signs(
    observations: Observations, patterns: tuple[Pattern, ...], names: frozenset[ServiceName], since: float, until: float
) -> dict[ServiceName, list[Clue]]:
    """Return by service its outlying metric, the errors that are logged about it, and its log line that vanished.

    Args:
        patterns: Warnings and errors that became more frequent.
        since, until: Shortly before the problem began, and now, in seconds since the epoch.
    """
    # In a log that was read only in part, lines seem to vanish.
    whole = not any(gap.signal == "logs" for gap in observations.gaps)
    if not patterns and not observations.metrics:
        # A snapshot of logs may begin after the problem did.
        window = observations.window
        patterns = tuple(
            p for p in compared_patterns(observations.logs, window.start, window.start, window.end) if p.bad
        )
    errors = dict(sorted(_new_errors(patterns, names), key=lambda each: each[1].weight))
    found: defaultdict[ServiceName, list[Clue]] = defaultdict(list)
    for signs in (
        outliers(observations.metrics, until),
        errors,
        vanished_lines(observations.logs, since) if whole else {},
    ):
        for service, clue in signs.items():
            if clue.weight >= _LEAST:
                found[service].append(clue)
    return dict(found)


def _new_errors(patterns: tuple[Pattern, ...], names: frozenset[ServiceName]) -> Iterator[tuple[ServiceName, Clue]]:
    """Each pattern as a sign for the services that it complains of, else for the one that logs it."""
    for pattern in patterns:
        others = [name for name in mentioned(pattern.example, names) if name != pattern.service]
        weight = (
            min(_NEW_ERRORS, max(1.0, math.log1p(pattern.evidence)))
            * pattern.after
            / (pattern.after + pattern.before + 2)
        )
        weight *= 0.6 if pattern.level == "WARN" else 1.0
        for service in others or [pattern.service]:
            yield service, Clue("logs", pattern.sentence, weight, pattern.first_seen.timestamp())
