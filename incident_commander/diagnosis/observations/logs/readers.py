"""Reads the logs for new errors, for silences and for the locks that a database reports."""

from collections.abc import Iterator

from incident_commander.core.telemetry import DATABASE_FINDING, Observations
from incident_commander.diagnosis.logs.database_findings import describe_database_finding

from ..components import Components
from ..observation import Observation
from ..period import IncidentPeriod
from .error_reports import summarise_errors
from .new_errors import find_new_errors
from .silences import read_silences
from .timeline import LogTimeline


def read_logs(telemetry: Observations, period: IncidentPeriod, components: Components) -> Iterator[Observation]:
    """Yield an observation for each reason that a service gives much more often than before, and each silent log."""
    timeline = LogTimeline.of(telemetry, period)
    new_errors = find_new_errors(telemetry, timeline, components)
    yield from summarise_errors(new_errors, timeline, components)
    yield from read_silences(telemetry, timeline)
    yield from _read_database_locks(telemetry)


def _read_database_locks(telemetry: Observations) -> Iterator[Observation]:
    for record in telemetry.logs:
        if record.level == "WARN" and (DATABASE_FINDING, "locks") in record.attributes:
            yield Observation(
                kind="locked",
                about=record.service,
                source=record.service,
                signal="logs",
                what=describe_database_finding(record).removesuffix("."),
                since=record.at.timestamp(),
            )
