"""Measures how many services have readable metrics.

If only a few services have metrics, an agent is less confident in a finding that nothing is wrong.
"""

from incident_commander.core.telemetry import Observations


def measure_metric_coverage(telemetry: Observations) -> float:
    """Return the share of known services that have a metric in the window, or 0 if no service is known."""
    measured = {series.service for series in telemetry.metrics if series.values.size}
    known = measured | {service.name for service in telemetry.topology.services}
    return len(measured) / len(known) if known else 0.0
