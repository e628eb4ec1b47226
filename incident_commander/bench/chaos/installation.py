"""Runs a temporary installation and its workers, without reading any of the user's settings."""

import contextlib
import json
import os
import secrets
import sys
import tempfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

import httpx

from ..process_group import ProcessGroup, find_free_port
from .servers import START_SECONDS, ChaosServer, open_http_receiver, open_temporary_postgresql


@dataclass(frozen=True, slots=True)
class Worker:
    """A worker process that has been started."""

    url: str
    group: ProcessGroup


class Installation:
    """A temporary installation. All processes that it starts are stopped when `stack` is closed.

    Args:
        short: Whether to run without the web pages and to end faults early.
        previous: A checkout of the version to upgrade from.
    """

    def __init__(self, stack: contextlib.ExitStack, folder: Path, short: bool, previous: Path | None = None) -> None:
        self.stack, self.folder, self.short, self.previous = stack, folder, short, previous
        self.workers: list[Worker] = []
        self.notifications: list[bytes] = []
        self.database_file = folder / "data" / "incident-commander.db"
        self.database_url = f"sqlite:///{self.database_file}"
        token = secrets.token_hex(16)
        headers = {"Authorization": f"Bearer {token}", "Incident-Commander-Operator": "chaos", "Connection": "close"}
        self.client = stack.enter_context(httpx.Client(headers=headers, timeout=30, trust_env=False))
        self.settings = {
            "IC_DATA_DIR": str(folder / "data"),
            "IC_OPERATOR_TOKEN": token,
            "IC_PUBLIC_URL": "http://127.0.0.1",
            "IC_NOTIFY_URLS": json.dumps(
                [f"json://127.0.0.1:{stack.enter_context(open_http_receiver(self.notifications))}"]
            ),
        }

    def use_postgresql(self) -> ChaosServer:
        """Start PostgreSQL. Every worker that is started afterwards gets an empty data folder."""
        server = self.stack.enter_context(open_temporary_postgresql())
        self.database_url = server.url
        self.settings |= {"IC_DATABASE_URL": server.url, "IC_SECRET_KEY": secrets.token_hex(32)}
        del self.settings["IC_DATA_DIR"]
        return server

    def start(self, *, pages: bool = False, altered: str = "", variables: Mapping[str, str] | None = None) -> Worker:
        """Start a worker and wait until it serves requests.

        If `altered` is given, the worker is started by altered_worker.py, with `altered` as the argument.
        """
        port = str(find_free_port())
        arguments = ["-m", "incident_commander", "up" if pages and not self.short else "worker", "--port"]
        if altered:
            arguments = ["-P", str(Path(__file__).with_name("altered_worker.py")), altered]
        foreign = ("IC_", "OTEL_", "REFLEX_")
        environment = {name: value for name, value in os.environ.items() if not name.upper().startswith(foreign)}
        environment |= {"IC_DATA_DIR": str(self.folder / port), **self.settings, **(variables or {})}
        group = ProcessGroup(
            [sys.executable, *arguments, port], log=self.folder / f"{port}.log", cwd=self.folder, env=environment
        )
        self.stack.callback(group.kill)
        worker = Worker(f"http://127.0.0.1:{port}", group)
        probe = worker.url + ("/health" if altered else "/health/ready")
        group.wait_until(lambda: self.client.get(probe).is_success, START_SECONDS, "a worker that serves")
        if "up" in arguments:
            group.wait_until(lambda: self.client.get(f"{worker.url}/ops").status_code != 503, START_SECONDS, "pages")
        self.workers.append(worker)
        return worker

    def get(self, path: str) -> httpx.Response:
        """Send a GET request to the most recently started worker."""
        return self.client.get(self.workers[-1].url + path)

    def post(self, path: str, body: object) -> httpx.Response:
        """Send a POST request to the most recently started worker, and raise an error if the request fails."""
        return self.client.post(self.workers[-1].url + path, json=body).raise_for_status()


@contextlib.contextmanager
def open_installation(*, short: bool, previous: Path | None = None) -> Iterator[Installation]:
    """Yield an installation in a temporary folder. Its processes and the folder are removed when the block ends."""
    with tempfile.TemporaryDirectory(prefix="incident-commander-bench-") as folder, contextlib.ExitStack() as stack:
        yield Installation(stack, Path(folder), short, previous)
