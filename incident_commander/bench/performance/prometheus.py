"""Starts a real Prometheus server that already holds the samples of a benchmark."""

import shutil
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx

from ..chaos.servers import START_SECONDS, NotInstalled
from ..process_group import ProcessGroup, find_free_port


@contextmanager
def open_preloaded_prometheus(folder: Path, lines: Iterable[str]) -> Iterator[str]:
    """Start a Prometheus server that holds these OpenMetrics lines, and yield its URL.

    Raises:
        NotInstalled: Prometheus is not installed.
    """
    if not (shutil.which("prometheus") and shutil.which("promtool")):
        raise NotInstalled("install prometheus")
    samples, data, configuration = folder / "samples.txt", folder / "prometheus", folder / "prometheus.yml"
    samples.write_text("".join(lines) + "# EOF\n", "utf-8")
    configuration.write_text("", "utf-8")
    fill: list[str | Path] = ["promtool", "tsdb", "create-blocks-from", "openmetrics", samples, data]
    subprocess.run(fill, check=True, capture_output=True)
    address = f"127.0.0.1:{find_free_port()}"
    options = [f"--config.file={configuration}", f"--storage.tsdb.path={data}", f"--web.listen-address={address}"]
    with ProcessGroup(["prometheus", *options], log=folder / "prometheus.log") as group:
        url = f"http://{address}"
        group.wait_until(lambda: httpx.get(f"{url}/-/ready", timeout=2).is_success, START_SECONDS, "a ready Prometheus")
        yield url
