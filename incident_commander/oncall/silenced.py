"""Finds the stored alerts that silences cover, for the list of incidents, the agents and the preview of a silence."""

import asyncio
from collections import Counter
from collections.abc import Sequence
from functools import lru_cache

from cachetools import LRUCache

from incident_commander.core.alert import is_worse
from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.store import Unit
from incident_commander.core.store.repositories.paging import CurrentAlert

from .matching import (
    ENVIRONMENTS,
    SERVICE_OR_MACHINE,
    Matcher,
    RouteCriteria,
    find_matcher_mistakes,
    parse_alert_matchers,
)

ALERTS_AT_ONCE = 200
"""The number of alerts that are read before other tasks, such as paging, get their turn."""

_VERDICTS: LRUCache[tuple[tuple[str, ...], CurrentAlert], bool] = LRUCache(100_000)
"""Whether an alert is silenced, by the ids of the active silences. Open pages ask again after every change."""


def covers_alert(silence: Silence, alert: RouteCriteria) -> bool:
    """Return whether a silence matches an alert. The silence's period and its incident are not checked."""
    if not silence.patterns:
        services = alert.original.services if silence.incident else alert.established_services
        return silence.matches(alert.name, next(iter(services), ""), alert.established_environments[0])
    if silence.within and silence.within.lower() not in map(str.lower, alert.established_services):
        return False
    return all(each.matches(alert) for each in build_silence_matchers(silence))


def build_silence_matchers(silence: Silence) -> tuple[Matcher, ...]:
    """Return a silence's conditions. The result is empty for a silence that matches only exact names."""
    return _matchers(silence.alert, silence.service, silence.environment, silence.matchers) if silence.patterns else ()


def check_legacy_silence(silence: Silence) -> str:
    """Explain why a silence from an earlier version may not cover what its author meant, or return an empty string."""
    fields = (silence.service, silence.environment, silence.alert)
    spelling = Matcher(ENVIRONMENTS, (silence.environment.lower(),), "strict wildcard")
    if (
        silence.patterns
        or silence.incident
        or not (any("*" in each for each in fields) or find_matcher_mistakes(spelling))
    ):
        return ""
    return (
        "This silence was created by an earlier version, so it matches only these exact names. "
        "To use wildcards or another spelling of the environment, end it and create it again."
    )


async def find_silenced_incidents(
    unit: Unit, active: Sequence[Silence], incident_id: IncidentId | None = None
) -> frozenset[IncidentId]:
    """Return the open, real incidents whose firing alerts are all silenced. If none is firing, all alerts are checked.

    Args:
        incident_id: The only incident to check.
    """
    alerts, ids = await unit.paging.current_alerts(incident_id) if active else [], tuple(each.id for each in active)
    heard: set[IncidentId] = set()
    for start in range(0, len(alerts), ALERTS_AT_ONCE):
        batch = [each for each in alerts[start : start + ALERTS_AT_ONCE] if each.incident_id not in heard]
        verdicts = {each: _VERDICTS.get((ids, each)) for each in batch}
        for each, criteria in await _read(unit, [each for each, verdict in verdicts.items() if verdict is None]):
            own = (silence for silence in active if _is_for(silence, each))
            verdicts[each] = _VERDICTS[ids, each] = any(covers_alert(silence, criteria) for silence in own)
        heard.update(each.incident_id for each, verdict in verdicts.items() if not verdict)
    return frozenset(each.incident_id for each in alerts) - heard


async def count_covered_alerts(unit: Unit, silence: Silence) -> Counter[tuple[str, str, str]]:
    """Count the firing alerts that a silence covers, by their name, service and environment."""
    alerts = [each for each in await unit.paging.current_alerts() if each.is_firing]
    found = Counter[tuple[str, str, str]]()
    for start in range(0, len(alerts), ALERTS_AT_ONCE):
        for _, each in await _read(unit, alerts[start : start + ALERTS_AT_ONCE]):
            if covers_alert(silence, each):
                found[redact_text(each.name), redact_text(next(iter(each.services), "")), each.environment] += 1
    return found


async def _read(unit: Unit, alerts: Sequence[CurrentAlert]) -> list[tuple[CurrentAlert, RouteCriteria]]:
    if not alerts:
        return []
    await asyncio.sleep(0)  # SQLite is read in the event loop
    stored = await unit.paging.alerts([each.row for each in alerts])
    return [(each, RouteCriteria.of(stored[each.row])) for each in alerts if each.row in stored]


def _is_for(silence: Silence, alert: CurrentAlert) -> bool:
    whole = silence.incident
    return whole is None or (whole.id == alert.incident_id and not is_worse(alert.severity, whole.severity))


@lru_cache(maxsize=1024)
def _matchers(alert: str, service: str, environment: str, matchers: tuple[str, ...]) -> tuple[Matcher, ...]:
    fields = (("alertname", alert), (SERVICE_OR_MACHINE, service), (ENVIRONMENTS, environment))
    patterns = (Matcher(label, (pattern,), mutes=True) for label, pattern in fields if pattern)
    return (*patterns, *parse_alert_matchers(matchers, mutes=True))
