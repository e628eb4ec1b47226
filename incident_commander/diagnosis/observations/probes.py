"""Recognises probes that get a response, and fail only because a text or a header in it is not as expected."""

from collections.abc import Sequence
from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import MetricSeries, Observations

from ..meaning.errors import parse_error
from .observation import Observation

_UNEXPECTED_CONTENT = "unexpected_content"
_CONTENT_CHECKS = frozenset(("probe_failed_due_to_regex", "probe_failed_due_to_cel"))
"""The series that the blackbox exporter sets to 1 if a body or a header fails its check."""


def reclassify_content_failures(observations: Sequence[Observation], telemetry: Observations) -> list[Observation]:
    """Return the observations, in which a failing probe no longer means that requests fail if only content is wrong."""
    return [_restate_as_content_failure(each, telemetry) if _is_failing_probe(each) else each for each in observations]


def _is_failing_probe(observation: Observation) -> bool:
    series = observation.series
    return observation.kind == "failing" and series is not None and series.metric == "probe_success_ratio"


def _restate_as_content_failure(observation: Observation, telemetry: Observations) -> Observation:
    service = observation.source
    fails_on_content = _from_series(service, observation.since, telemetry) | _from_alerts(service, telemetry)
    if not fails_on_content or not all(fails_on_content.values()):
        return observation
    what = f"the probe of {min(fails_on_content) or service} gets a response, but not with the expected content"
    return replace(observation, kind=_UNEXPECTED_CONTENT, what=what)


def _from_series(service: ServiceName, since: float, telemetry: Observations) -> dict[str, bool]:
    """Return, for each probed address that has failed since a moment, whether its latest failure was of content."""
    own = [each for each in (*telemetry.metrics, *telemetry.discovered) if each.service == service]
    content_failures = {
        (each.instance, at) for each in own if each.metric in _CONTENT_CHECKS for at in _times_of(1, each, since)
    }
    failures = {each.instance: _times_of(0, each, since) for each in own if each.metric == "probe_success"}
    return {address: (address, times[-1]) in content_failures for address, times in failures.items() if times}


def _from_alerts(service: ServiceName, telemetry: Observations) -> dict[str, bool]:
    """Return the same for the probes that have an alert, whose findings are known even if their series are not."""
    fails_on_content = {}
    for alert in telemetry.alerts:
        if alert.service == service and alert.finding:
            error = parse_error(alert.finding)
            address = dict(alert.labels).get("instance", "")
            fails_on_content[address] = error is not None and error.kind == _UNEXPECTED_CONTENT
    return fails_on_content


def _times_of(value: int, series: MetricSeries, since: float) -> list[float]:
    return [float(at) for at in series.timestamps[(series.values == value) & (series.timestamps >= since)]]
