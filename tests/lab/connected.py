"""Connects the product's own telemetry sources to a recording, on a clock that the caller moves."""

import asyncio
import contextlib
import json
import os
import tempfile
import time
from collections.abc import AsyncIterator, Callable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from unittest.mock import patch

import httpx

from incident_commander.core.settings import Settings
from incident_commander.server.connections import create_telemetry_sources
from incident_commander.telemetry.sources import Sources
from incident_commander.telemetry.unconfigured import NoTelemetry

from .clock import simulated_time
from .description import System
from .host import PROMETHEUS
from .machines.recorded import recorded_fleet
from .policy import write_policy
from .prometheus.api import RecordedPrometheus
from .prometheus.vectors import Unsupported
from .recording import Recording
from .reuse import reused_results

_TOPOLOGY_FILE = "topology.toml"
_HOSTS_FILE = "hosts.toml"


@dataclass(frozen=True)
class Scene:
    """A recorded system at one moment: its Prometheus, its log files, and the settings that lead to both."""

    recording: Recording
    prometheus: RecordedPrometheus
    settings: Settings
    folder: Path

    @property
    def seconds(self) -> float:
        """The current moment, in Unix seconds."""
        return self.prometheus.storage.now

    def now(self) -> datetime:
        return datetime.fromtimestamp(self.seconds, UTC)

    def move_to(self, seconds: float) -> None:
        """Set the clock, and make Prometheus and the log files show only what they had by then."""
        self.prometheus.storage.now = seconds
        for path, log in self.recording.logs.items():
            file = self.folder / path.lstrip("/")
            if (state := log.at(seconds)) is None:
                file.unlink(missing_ok=True)
                continue
            content, changed = state
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)
            os.utime(file, (changed, changed))


@contextlib.asynccontextmanager
async def connected(
    system: System, recording: Recording, at: float, stated: str = ""
) -> AsyncIterator[tuple[Sources, Scene]]:
    """Yield the product's sources as they would be at a moment, given in Unix seconds. Nothing is diagnosed.

    For example, `await sources.live(DenyAll()).topology.topology()` returns the discovered graph, and
    `scene.prometheus.requests` then lists the queries that it took. `stated` is more text for the topology file.
    """
    async with staged(system, recording, at) as scene:
        file = scene.folder / _TOPOLOGY_FILE
        file.write_text(f"{stated}\n{file.read_text() if file.exists() else ''}")
        sources = create_telemetry_sources(scene.settings.model_copy(update={"topology_file": file}), NoTelemetry())
        try:
            yield sources, scene
        finally:
            await sources.close()


@contextlib.asynccontextmanager
async def staged(system: System, recording: Recording, at: float) -> AsyncIterator[Scene]:
    """Yield a scene. Meanwhile, the product's HTTP requests and telemetry clocks lead to it, in the whole process.

    Raises:
        Unsupported: The product asked for something that the recording's Prometheus cannot answer.
    """
    with tempfile.TemporaryDirectory(prefix="lab-replay-") as name:
        folder = Path(name)
        scene = Scene(recording, RecordedPrometheus(recording), _settings(system, recording, folder), folder)
        scene.move_to(at)
        await create_telemetry_sources(
            scene.settings, NoTelemetry()
        ).close()  # imports the modules whose clocks are replaced
        with (
            simulated_time(lambda: scene.seconds),
            recorded_fleet(system, recording, folder / _HOSTS_FILE, lambda: scene.seconds),
            _in_utc(),
            _answered_by(scene.prometheus),
            _without_threads(),
            reused_results(),
        ):
            yield scene
        if scene.prometheus.failures:
            raise scene.prometheus.failures[0]


class OnlyGiven(Settings):
    """Settings that ignore the environment and `.env`."""

    @classmethod
    def settings_customise_sources(cls, settings_cls: type, init_settings: object, **_: object) -> tuple:
        return (init_settings,)


def _settings(system: System, recording: Recording, folder: Path) -> Settings:
    """Configure the hosts and a policy. A recording without probes gets a topology file with its logs instead."""
    common = {"prometheus_url": f"http://{PROMETHEUS}", "data_dir": folder / "data", "cache_dir": folder / "cache"}
    if recording.reports:
        (folder / _HOSTS_FILE).touch()
        return OnlyGiven(**common, hosts_file=folder / _HOSTS_FILE, policy_file=write_policy(folder))
    topology = folder / _TOPOLOGY_FILE
    tables = (
        f"[services.{json.dumps(service)}]\nlogs = {json.dumps([pattern.lstrip('/') for pattern in patterns])}\n"
        for service, patterns in system.logs.items()
    )
    topology.write_text("\n".join(tables))
    return OnlyGiven(**common, topology_file=topology)


@contextlib.contextmanager
def _answered_by(prometheus: RecordedPrometheus) -> Iterator[None]:
    """Answer requests to the lab's Prometheus without a connection, and refuse all others."""

    async def send(_: httpx.AsyncHTTPTransport, request: httpx.Request) -> httpx.Response:
        if request.url.netloc.decode() != PROMETHEUS:
            prometheus.failures.append(Unsupported(f"a request to {request.url}"))
            raise prometheus.failures[-1]
        await request.aread()
        return prometheus.respond(request)

    with patch.object(httpx.AsyncHTTPTransport, "handle_async_request", send):
        yield


@contextlib.contextmanager
def _without_threads() -> Iterator[None]:
    """Call functions directly instead of in a thread. A replay has nobody else to serve, and switching is costly."""

    def run_now(executor: object, function: Callable[..., object], *arguments: object) -> asyncio.Future:
        if executor is not None:  # the database has its own threads, in which it may wait for a lock
            return run_in_thread(executor, function, *arguments)
        future = loop.create_future()
        try:
            future.set_result(function(*arguments))
        except Exception as error:  # noqa: BLE001 - the caller gets it from the future
            future.set_exception(error)
        return future

    loop = asyncio.get_running_loop()
    run_in_thread = loop.run_in_executor
    with patch.object(loop, "run_in_executor", run_now):
        yield


@contextlib.contextmanager
def _in_utc() -> Iterator[None]:
    """Use the time zone of the lab's hosts, because many log lines do not state theirs."""
    try:
        with patch.dict(os.environ, TZ="UTC"):
            time.tzset()
            yield
    finally:
        time.tzset()
