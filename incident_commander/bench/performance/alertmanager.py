"""Runs Debian's Alertmanager, so that it can be benchmarked against Incident Commander with the same alerts."""

import contextlib
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import httpx

from ..process_group import ProcessGroup, find_free_port

PROGRAM = "prometheus-alertmanager"
_START_SECONDS = 30.0
_CONFIGURATION = "route: {receiver: nobody}\nreceivers: [{name: nobody}]\n"


@contextlib.contextmanager
def open_alertmanager() -> Iterator[str | None]:
    """Start an Alertmanager on 127.0.0.1 that sends no notifications. Yield its URL, or None if it is not installed.

    Raises:
        EndedTooSoon, NeverHappened: Alertmanager did not start. The message contains the end of its log.
    """
    program = shutil.which(PROGRAM)
    if program is None:
        yield None
        return
    with tempfile.TemporaryDirectory(prefix="incident-commander-alertmanager-") as name:
        folder = Path(name)
        (folder / "alertmanager.yml").write_text(_CONFIGURATION, "utf-8")
        url = f"http://127.0.0.1:{find_free_port()}"
        command = [
            program,
            f"--config.file={folder / 'alertmanager.yml'}",
            f"--storage.path={folder / 'data'}",
            f"--web.listen-address={url.removeprefix('http://')}",
            "--cluster.listen-address=",
        ]
        with ProcessGroup(command, log=folder / "log") as group:
            group.wait_until(
                lambda: httpx.get(f"{url}/-/ready", timeout=2).is_success, _START_SECONDS, "a ready Alertmanager"
            )
            yield url
