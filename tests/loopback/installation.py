"""The whole of the API, its response included, as an ASGI application for a server to run, believing moto's SNS.

`IC_DATA_DIR` says where its data is kept, and `MOTO_URL` where moto is.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from starlette.types import Receive, Scope, Send

from incident_commander.core.settings import Settings
from incident_commander.server.composition import build_commander, open_worker

from .. import http_client
from ..forked import ForkedGroup
from ..running import TRUSTED_NETWORK, ProcessGroup, free_port
from .amazon import SnsOfMoto

START_SECONDS = 300.0


class Installation:
    """Starts with the server's lifespan, and ends with it."""

    def __init__(self, settings: Settings, moto: str) -> None:
        self._commander = build_commander(settings, sns=SnsOfMoto(moto))

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "lifespan":
            await self._commander.api(scope, receive, send)
            return
        await receive()
        async with open_worker(self._commander):
            await send({"type": "lifespan.startup.complete"})
            await receive()
        await send({"type": "lifespan.shutdown.complete"})


def application() -> Installation:
    """What the server loads."""
    return Installation(Settings(), os.environ["MOTO_URL"])


@contextmanager
def installation(folder: Path, moto: str = "", port: int = 0, **settings: str) -> Iterator[str]:
    """The URL of a running installation, with settings by the names of their environment variables."""
    with processes(folder, moto, port, **settings) as (url, _):
        yield url


@contextmanager
def processes(folder: Path, moto: str = "", port: int = 0, **settings: str) -> Iterator[tuple[str, ProcessGroup]]:
    """As `installation`, with its processes; in the same folder again it goes on with the data there."""
    port = port or free_port()
    folder.mkdir(parents=True, exist_ok=True)
    url = f"http://127.0.0.1:{port}"
    command: list[str | Path] = [
        "granian",
        *("--interface", "asgi", "--factory", "--host", "127.0.0.1", "--port", str(port), "--log-level", "warning"),
        "tests.loopback.installation:application",
    ]
    kept = {name: value for name, value in os.environ.items() if not name.startswith("IC_")}
    env = {**kept, "IC_DATA_DIR": str(folder / "data"), "MOTO_URL": moto, **TRUSTED_NETWORK, **settings}
    with ForkedGroup(command, log=folder / "log", env=env) as group:
        group.wait_until(lambda: http_client.get(f"{url}/health").status_code == 200, START_SECONDS, "the installation")
        yield url, group
