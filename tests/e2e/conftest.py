"""A served installation of its own, and browsers that look at it."""

import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest
from playwright.sync_api import Browser, ConsoleMessage, Error, Page, expect, sync_playwright

from tests import http_client
from tests.e2e.uncaught import UncaughtErrors
from tests.forked import ForkedGroup
from tests.running import REPOSITORY, TRUSTED_NETWORK, ProcessGroup, free_port, require_program, wait_until
from tests.web.api.acting import ACTING, TOKEN

ARGUMENTS = [
    "--no-sandbox",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--disable-background-networking",
    "--no-first-run",
    "--host-resolver-rules=MAP ic.example 127.0.0.1",  # a public address for a server on this machine
]
START_SECONDS = 400.0
"""A first build installs the pages' packages; a later one takes a few seconds."""
PATIENCE_MS = 45_000
FAR_AWAY = """
    window.WebSocket = class extends WebSocket {
        set onmessage(hear) { super.onmessage = (told) => setTimeout(() => hear.call(this, told), %d); }
    };
"""
"""What makes a page hear from its server late, as over a slow connection."""


def chromium() -> str:
    """The browser. The headless shell has no windows and toolbars, which take half of Chromium's time here."""
    return os.environ.get("CHROMIUM") or shutil.which("chromium-headless-shell") or require_program("chromium")


class Server:
    """A production server on a port of its own, with its own data."""

    def __init__(self, folder: Path, module: str = "incident_commander.server.cli.server") -> None:
        self._module = module
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.data = folder / "data"
        self._log = folder / "server.log"
        self._env = {name: value for name, value in os.environ.items() if not name.startswith(("IC_", "REFLEX_"))} | {
            "IC_DATA_DIR": str(self.data),
            "IC_OPERATOR_TOKEN": TOKEN,
            "IC_DEMO_SECONDS": "0",
            **TRUSTED_NETWORK,  # test_visitor.py has the defaults.
        }
        self._running: ProcessGroup | None = None

    def start(self, **settings: str) -> None:
        """Start it, with these environment variables beside its own, and wait until its pages are served."""
        env = self._env | {"IC_HOST": "127.0.0.1", "IC_PORT": str(self.port)} | settings
        self._await_pages(ForkedGroup([self._module], log=self._log, env=env))

    def start_with_launcher(self, **settings: str) -> None:
        """Start it with `incident-commander up`, as a user does. This takes three times as long as `start`."""
        command = [Path(sys.executable).with_name("incident-commander"), "up", "--port", str(self.port)]
        self._await_pages(ProcessGroup(command, log=self._log, cwd=REPOSITORY, env=self._env | settings))

    def _await_pages(self, running: ProcessGroup) -> None:
        self._running = running
        running.wait_until(self._serves, START_SECONDS, f"pages at {self.url}")

    def kill(self) -> None:
        """End it as a crash would."""
        if self._running is not None:
            self._running.kill()

    def kill_launcher(self) -> None:
        """Kill only the process of `up`, and wait until the processes that it started have ended."""
        os.kill(self._running.pid, signal.SIGKILL)
        self.wait_until_ended()
        self._running.stop()

    def interrupt(self) -> None:
        """Send the signal of Ctrl-C to all of its processes, without waiting for them."""
        os.killpg(self._running.pid, signal.SIGINT)

    def wait_until_ended(self) -> None:
        """Wait until none of its processes is left."""
        wait_until(lambda: not self._running.members(), 120, "the server to stop")

    def stop(self) -> None:
        """End it as Ctrl-C would."""
        if self._running is not None:
            self._running.stop()

    def post(self, path: str, body: object) -> httpx.Response:
        """Post JSON to it."""
        return http_client.post(f"{self.url}{path}", json=body)

    def act(self, method: str, path: str, body: object) -> httpx.Response:
        """Send JSON to it as an operator."""
        return http_client.request(method, f"{self.url}{path}", json=body, headers=ACTING)

    def get(self, path: str) -> httpx.Response:
        """Ask it for something."""
        return http_client.get(f"{self.url}{path}", follow_redirects=True)

    def _serves(self) -> bool:
        return self.get("/ops").status_code == 200 and self.get("/health").status_code == 200


@pytest.fixture(scope="session", autouse=True)
def served_pages(web_pages: None) -> None:
    """Puts the tests of this folder into the browser suite."""


@pytest.fixture(scope="session")
def uncaught(tmp_path_factory: pytest.TempPathFactory) -> UncaughtErrors:
    """The errors that fail the current test. A test that causes one on purpose takes it from here."""
    return UncaughtErrors(tmp_path_factory.getbasetemp())


@pytest.fixture(autouse=True)
def no_uncaught_errors(uncaught: UncaughtErrors) -> Iterator[None]:
    """Fails a test during which a page, an event handler or a route had an error that nothing handled."""
    uncaught.take_from_servers()  # These are from other tests.
    yield
    if errors := uncaught.take():
        pytest.fail("\n\n".join(errors), pytrace=False)


@pytest.fixture(scope="package")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    """One server for these tests."""
    chromium()
    server = Server(tmp_path_factory.mktemp("served"))
    try:
        server.start()
        yield server
    finally:
        server.stop()


@pytest.fixture(scope="package")
def browser(uncaught: UncaughtErrors) -> Iterator[Browser]:
    """Chromium, headless. It ends with these tests: Playwright keeps an event loop running, and others need theirs."""
    expect.set_options(timeout=PATIENCE_MS)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium(), args=ARGUMENTS)
        uncaught.watch(browser)
        yield browser
        browser.close()


class Viewer:
    """One browser with nothing in it yet, and what went wrong in it."""

    def __init__(self, browser: Browser, url: str) -> None:
        self._browser = browser
        self._url = url
        self._pages: list[Page] = []
        self.errors: list[str] = []

    def open(
        self,
        path: str,
        *,
        width: int = 1440,
        height: int = 900,
        dark: bool = False,
        hydrated: bool = True,
        late_ms: int = 0,
    ) -> Page:
        """Open a path in a context of its own, and wait until it has answered; all that is pushed comes so late."""
        context = self._browser.new_context(
            viewport={"width": width, "height": height},
            color_scheme="dark" if dark else "light",
            reduced_motion="reduce",
            ignore_https_errors=True,  # the tests' proxies sign their own certificates
        )
        context.set_default_timeout(PATIENCE_MS)
        if late_ms:
            context.add_init_script(FAR_AWAY % late_ms)
        page = context.new_page()
        self._pages.append(page)
        page.on("console", self._console)
        page.on("pageerror", self._page_error)
        page.goto(self._url + path)
        if hydrated and path.startswith("/ops"):
            page.wait_for_selector("#connection[data-state=live]")
            page.wait_for_selector("[data-ready]")
        elif hydrated and path in ("/demo", "/transparency"):
            page.wait_for_selector("#first-screen-state", state="detached")
        return page

    def close(self) -> None:
        """Close all that was opened."""
        for page in self._pages:
            page.context.close()

    def _console(self, message: ConsoleMessage) -> None:
        if message.type == "error":
            self.errors.append(message.text)

    def _page_error(self, error: Error) -> None:
        self.errors.append(str(error))


@pytest.fixture
def viewer(server: Server, browser: Browser) -> Iterator[Viewer]:
    """A viewer of the served pages; its contexts end with the test."""
    viewer = Viewer(browser, server.url)
    yield viewer
    viewer.close()


@pytest.fixture(scope="package")
def axe(tmp_path_factory: pytest.TempPathFactory):
    """Lists the serious and critical findings of axe-core on a page."""
    folder, tools = tmp_path_factory.mktemp("axe"), Path(sys.executable).parent
    install = [
        tools / "npm",
        "install",
        "--silent",
        "--no-audit",
        "--ignore-scripts",
        "--prefix",
        folder,
        "axe-core@4.14.1",
    ]
    subprocess.run(install, check=True, env=os.environ | {"PATH": f"{tools}{os.pathsep}{os.environ['PATH']}"})
    source = (folder / "node_modules/axe-core/axe.min.js").read_text("utf-8")

    def findings(page: Page) -> list[str]:
        if not page.evaluate("'axe' in window"):
            page.evaluate(source)
        found = page.evaluate("axe.run({resultTypes: ['violations']}).then(result => result.violations)")
        return [
            f"{each['id']}: {each['nodes'][0]['html']}" for each in found if each["impact"] in ("serious", "critical")
        ]

    return findings
