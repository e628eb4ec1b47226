"""Starts an installed package in the current folder, and uses it in a browser.

This is a program of its own, so that the server and the browser can run together in a network namespace.
"""

import argparse
import contextlib
import time
from collections.abc import Iterator
from pathlib import Path

import psutil
from playwright.sync_api import Browser, expect, sync_playwright

from tests import http_client
from tests.e2e.conftest import ARGUMENTS, PATIENCE_MS, START_SECONDS, Viewer, chromium
from tests.e2e.test_demo import run as run_demo
from tests.running import ProcessGroup, free_port

from .conftest import environment, visit_all_pages


def check_first_start(browser: Browser, command: list[str]) -> None:
    started_at = time.monotonic()
    with serve(command) as (server, url), contextlib.closing(Viewer(browser, url)) as viewer:
        viewer.open("/ops")
        seconds = time.monotonic() - started_at
        cpu_seconds = count_cpu_seconds(server.pid)
        print(f"/ops was usable {seconds:.1f} s after the first start. The server used {cpu_seconds:.1f} CPU seconds.")
        visit_all_pages(browser, url)
        run_demo(viewer.open("/demo"))
        assert viewer.errors == []


def check_sub_path(browser: Browser, command: list[str]) -> None:
    with serve(command, "/tools/ic") as (_, url):
        visit_all_pages(browser, url)


@contextlib.contextmanager
def serve(command: list[str], sub_path: str = "") -> Iterator[tuple[ProcessGroup, str]]:
    """Run the server, and yield it and its address as soon as it serves the pages."""
    port = free_port()
    url = f"http://127.0.0.1:{port}{sub_path}"
    settings = {"IC_PUBLIC_URL": url, "IC_DATA_DIR": Path.cwd() / ".data/sub-path"} if sub_path else {}
    log, env = Path("../server.log").resolve(), environment(AWS_EC2_METADATA_DISABLED="true", **settings)
    with ProcessGroup([*command, "up", "--port", str(port)], log=log, cwd=Path.cwd(), env=env) as server:
        server.wait_until(lambda: http_client.get(f"{url}/ops").status_code != 503, START_SECONDS, "the pages")
        yield server, url


def count_cpu_seconds(pid: int) -> float:
    """Return the CPU time of a process and its descendants, including those that have ended."""
    first, seconds = psutil.Process(pid), 0.0
    for process in (first, *first.children(recursive=True)):
        with contextlib.suppress(psutil.NoSuchProcess):
            times = process.cpu_times()
            seconds += times.user + times.system + times.children_user + times.children_system
    return seconds


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--sub-path", action="store_true", help="Then start it again under a sub-path.")
    parser.add_argument("command", nargs="+")
    arguments = parser.parse_args()
    expect.set_options(timeout=PATIENCE_MS)
    with sync_playwright() as playwright:
        opened = playwright.chromium.launch(executable_path=chromium(), args=ARGUMENTS)
        check_first_start(opened, arguments.command)
        if arguments.sub_path:
            check_sub_path(opened, arguments.command)
