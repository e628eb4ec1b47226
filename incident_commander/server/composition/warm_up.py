"""Loads what the first investigation needs when a worker starts, because the first page waits for its diagnosis."""

import asyncio
from datetime import timedelta
from importlib import import_module

from incident_commander.core.base import ServiceName, get_utc_now
from incident_commander.core.telemetry import AlertSignal, Observations, Window
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry

_STATE_READERS = ("incident_commander.platforms.aws.state", "incident_commander.platforms.hosts.state")
"""The modules that every investigation would otherwise import in the event loop."""


async def prepare_diagnosis() -> None:
    """Diagnose an example alert in a thread, which loads the rules and their tables. Nothing is stored."""
    await asyncio.to_thread(_diagnose_example)


def _diagnose_example() -> None:
    for module in _STATE_READERS:
        import_module(module)
    now, service = get_utc_now(), ServiceName("example")
    alert = AlertSignal("HighErrorRatio", service, now, text="Many requests fail.")
    window = Window(start=now - timedelta(hours=1), end=now)
    diagnose_from_telemetry(Observations(window, now, alerts=(alert,)), {service: now})
