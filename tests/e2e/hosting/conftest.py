"""Starts the product in the ways that teams host it, and visits all its pages."""

import contextlib
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from uuid import uuid4

import pytest
from playwright.sync_api import Browser, expect

from tests import http_client
from tests.e2e.conftest import START_SECONDS, Viewer
from tests.e2e.operators import sign_in
from tests.e2e.test_manual import search_manual
from tests.e2e.test_pages import alert_body
from tests.running import REPOSITORY, ProcessGroup
from tests.web.api.acting import TOKEN

TOOLS = Path(sys.executable).parent
SECRET_KEY = "the same key on every worker of a test"


def environment(**variables: object) -> dict[str, str]:
    """This process's environment without its settings, and with these variables."""
    own = {name: value for name, value in os.environ.items() if not name.startswith(("IC_", "REFLEX_", "PYTHONPATH"))}
    return own | {"IC_OPERATOR_TOKEN": TOKEN} | {name: str(value) for name, value in variables.items()}


def run(folder: Path, *command: object, **variables: object) -> str:
    """The output of a command that must succeed."""
    done = subprocess.run(
        [*map(str, command)], cwd=folder, env=environment(**variables), capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture
def start(tmp_path):
    """Starts a command in a folder and waits until `ready` answers; it stops with the test."""
    with contextlib.ExitStack() as stack:

        def start(folder: Path, *command: object, ready: str, **variables: object) -> ProcessGroup:
            folder.mkdir(exist_ok=True)
            log, env = tmp_path / f"{folder.name}-{uuid4()}.log", environment(**variables)
            group = stack.enter_context(ProcessGroup([*map(str, command)], log=log, cwd=folder, env=env))
            group.wait_until(lambda: http_client.get(ready, verify=False).is_success, START_SECONDS, ready)
            page = re.sub(r"/health(/\w+)?$", "/ops", ready)
            group.wait_until(
                lambda: http_client.get(page, verify=False).status_code != 503, START_SECONDS, "built pages"
            )
            return group

        yield start


@pytest.fixture
def checkout(tmp_path) -> Path:
    """A git repository with the files of this checkout as they are now."""
    copy = tmp_path / "checkout"
    for name in run(REPOSITORY, "git", "ls-files", "--cached", "--others", "--exclude-standard").splitlines():
        (copy / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(REPOSITORY / name, copy / name)
    for command in (["init"], ["add", "."], ["commit", "--message=Copy"]):
        run(copy, "git", "-c", "user.name=Test", "-c", "user.email=test@example.test", *command)
    return copy


def send_alert(api: str) -> str:
    """Open an incident, and return its name."""
    name = f"Hosted{uuid4()}"
    body, headers = alert_body(name, "hosted"), {"Authorization": f"Bearer {TOKEN}"}
    http_client.post(f"{api}/api/alerts/alertmanager", json=body, headers=headers, verify=False).raise_for_status()
    return name


def visit_all_pages(browser: Browser, url: str, api: str = "", *, open_to_read: bool = True) -> None:
    """Assert that each page gets its data, that signing in works, and that no link or request leaves `url` or `api`."""
    api = api or url
    with contextlib.closing(Viewer(browser, url)) as viewer:
        page, addresses = viewer.open("/ops", hydrated=open_to_read), []
        page.wait_for_selector("#connection[data-state=live]")
        page.on("request", lambda request: addresses.append(request.url))

        def visit(path: str, selector: str, text: str) -> None:
            page.goto(url + path)
            expect(page.locator(selector).first).to_contain_text(text)
            addresses.extend(page.evaluate("[...document.links].filter(a => !a.target).map(a => a.href)"))

        sign_in(page)
        name = send_alert(api)
        page.locator("#incidents li").filter(has_text=name).first.get_by_role("link").first.click()
        page.wait_for_url(f"{url}/ops/incidents/*")
        visit(page.url.removeprefix(url), "h1", name)
        for path in ("/ops/settings", "/ops/practice", "/ops/account"):
            visit(path, ".who:visible", "Ada Lovelace")
        visit("/ops/automation?tab=memory#learned-weights", "h1", "Memory")
        expect(page).to_have_url(f"{url}/ops/settings?tab=memory#learned-weights")
        visit("/ops/setup", "main", f"{api}/api/alerts/alertmanager")
        expect(page.locator("main")).to_contain_text(f"curl {api}/api/v2/alerts")
        visit("/transparency", "#label", "simulated incident")
        visit("/demo", "#saved", "$")
        expect(page).to_have_url(re.compile(re.escape(f"{url}/demo?")))
        visit("/", "main", "API reference")
        page.get_by_role("link", name="API reference").click()
        expect(page.locator("#swagger-ui")).to_contain_text("/api/incidents")
        visit("/", ".bar", "Help")
        search_manual(page, page.get_by_role("link", name="Help").evaluate("link => link.href"))
        assert [each for each in addresses if not each.startswith((f"{url}/", f"{api}/"))] == []
        assert viewer.errors == []
