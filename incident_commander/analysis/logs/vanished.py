"""Finds routine log lines that stopped: a service that fell silent, or a step that it no longer reaches."""

import math
import re
from collections import defaultdict

import numpy as np

from ...domain.base import ServiceName
from ...domain.telemetry import FloatArray, LogRecord
from ..clues import Clue
from ..words import quoted
from .patterns import templates_of
from .templates import Template

_TRACE_FIELD = re.compile(r"trace[._-]?id$", re.IGNORECASE)
_FEWEST = 10
"""Lines before the problem that make a template routine."""
_LONGER = 3.0
"""How many times its longest earlier pause a line must have been absent. Pauses are counted in other routine lines."""
_LEAST_MISSING = 8.0
_MOST_NATS = 2.5


def vanished_lines(records: tuple[LogRecord, ...], since: float) -> dict[ServiceName, Clue]:
    """Return for each service its clearest routine line that stopped while others went on.

    A template is compared with the other lines of its service, so that fewer requests are no evidence. A whole service
    is compared with all lines, and counts half: it may be silent because nobody calls it. Lines with a trace id
    are left to `request_paths`, which compares them within each request.

    Args:
        since: Shortly before the problem began, seconds since the epoch.
    """
    times: defaultdict[ServiceName, defaultdict[Template, list[float]]] = defaultdict(lambda: defaultdict(list))
    examples: dict[tuple[ServiceName, str], str] = {}
    for record, template in zip(records, templates_of(records), strict=True):
        if record.level in ("DEBUG", "INFO") and not trace_of(record):
            times[record.service][template].append(record.at.timestamp())
            examples.setdefault((record.service, template.text), record.message)
    routine = {
        service: {t.text: np.sort(at) for t, at in own.items() if sum(each < since for each in at) >= _FEWEST}
        for service, own in times.items()
    }
    of_service = {service: np.sort(np.concatenate(list(own.values()))) for service, own in routine.items() if own}
    everything = np.sort(np.concatenate([np.empty(0), *of_service.values()]))
    found = {}
    for service, own in sorted(of_service.items()):
        clues = [
            Clue("logs", _stopped(service, examples[service, text], at.size), weight, float(at[-1]))
            for text, at in sorted(routine[service].items())
            if (weight := _absence(at, own, since))
        ]
        if weight := _absence(own, everything, since) / 2:
            clues.append(
                Clue("logs", f"{service} stopped logging, while other services continue.", weight, float(own[-1]))
            )
        if clues:
            found[service] = max(clues, key=lambda clue: clue.strength)
    return found


def trace_of(record: LogRecord) -> str:
    """Return the trace id of a line; empty if it has none, or the zeros that loggers write outside of a request."""
    return next((value for name, value in record.attributes if _TRACE_FIELD.search(name)), "").lstrip("0")


def _stopped(service: ServiceName, example: str, before: int) -> str:
    return f"{service} stopped logging lines like {quoted(example, 160)} ({before} before the problem)."


def _absence(times: FloatArray, among: FloatArray, since: float) -> float:
    """The weight in nats of lines ending before the others do; 0 if they ended long before `since`, or often pause."""
    places = np.searchsorted(among, times, side="right")
    pauses, absent = np.diff(places), among.size - int(places[-1])
    tolerated = _LONGER * max(1, int(pauses.max()))
    missing = absent * times.size / int(places[-1])
    if absent < tolerated or missing < _LEAST_MISSING or np.searchsorted(among, since) - places[-1] > tolerated:
        return 0.0
    return min(_MOST_NATS, math.log(missing) / 1.5)
