"""Runs a simulation without a database or clock, for benchmarks and tests of the agents."""

from datetime import datetime

from incident_commander.core.provenance import Provenance
from incident_commander.core.telemetry import LogRecord, Observations, Span, Window

from ..alarm_signals import build_alarm_signal
from ..alarms import Alarms
from ..signals.logs import generate_log_lines
from ..signals.traces import generate_spans
from ..world import World

SIMULATED = Provenance(kind="simulated", source="practice company")


def read_simulated_telemetry(
    world: World, window: Window, onset_hint: datetime | None = None, alarms: Alarms | None = None
) -> Observations:
    """Return the data of all telemetry ports for a window. The simulation must be past the end of the window."""
    logs: list[LogRecord] = [record for chunk in generate_log_lines(world.archive, window) for record in chunk]
    traced: list[Span] = [span for chunk in generate_spans(world.archive, window) for span in chunk]
    metrics = world.archive.series(window)
    firing = [
        build_alarm_signal(alarm.rule, alarm.service, world.moment(alarm.fired_at), metrics)
        for alarm in (alarms.alarms if alarms else ())
        if alarm.fired_at is not None
    ]
    return Observations(
        window=window,
        onset_hint=onset_hint or window.end,
        metrics=metrics,
        logs=tuple(logs),
        traces=tuple(traced),
        changes=tuple(c for c in world.archive.changes if window.start <= c.at < window.end),
        topology=world.archive.topology,
        provenance=SIMULATED,
        alerts=tuple(sorted(firing, key=lambda each: (each.fired_at, each.name, each.service))),
    )
