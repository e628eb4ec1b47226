"""`reflex run`, and the two archives of `reflex export`, which `reflex deploy` uploads."""

import contextlib
import shutil
import sys

import pytest
from playwright.sync_api import expect

from tests import http_client
from tests.e2e.conftest import Viewer
from tests.e2e.operators import sign_in
from tests.running import free_port

from . import static_host
from .conftest import SECRET_KEY, TOOLS, run, send_alert, visit_all_pages

pytestmark = [pytest.mark.e2e, pytest.mark.full]

REFLEX = TOOLS / "reflex"


def test_the_exported_archives_work_on_two_origins_and_need_no_disk(browser, start, checkout, postgres, tmp_path):
    front, back = free_port(), free_port()
    url, api = f"http://127.0.0.1:{front}", f"http://127.0.0.1:{back}"
    run(checkout, REFLEX, "export", REFLEX_API_URL=api)
    assert run(checkout, "git", "status", "--porcelain") == ""
    shutil.unpack_archive(checkout / "frontend.zip", tmp_path / "pages")
    start(tmp_path / "pages", sys.executable, static_host.__file__, front, ready=url)
    settings = {"IC_PUBLIC_URL": url, "IC_DATABASE_URL": postgres.database("template0"), "IC_SECRET_KEY": SECRET_KEY}
    other = f"http://localhost:{front}"

    def backend(name, **more):
        shutil.unpack_archive(checkout / "backend.zip", tmp_path / name)
        command = (REFLEX, "run", "--env", "prod", "--backend-only", "--backend-port", back)
        return start(tmp_path / name, *command, ready=f"{api}/health/ready", **settings, **more)

    first = backend("first")
    visit_all_pages(browser, url, api)
    name = send_alert(api)
    assert (
        "access-control-allow-origin" not in http_client.get(f"{api}/api/incidents", headers={"Origin": other}).headers
    )
    with contextlib.closing(Viewer(browser, other)) as viewer:
        page = viewer.open("/ops", hydrated=False)
        expect(page.locator("#connection")).to_have_attribute("data-state", "error")
        assert "IC_ALLOWED_ORIGINS" in first.log_tail()
        first.kill()
        backend("second", IC_ALLOWED_ORIGINS=f'["{other}"]')
        page = viewer.open("/ops")
        expect(page.locator("#incidents")).to_contain_text(name)
        sign_in(page)  # localhost and 127.0.0.1 are different sites, as the two hosts of `reflex deploy` may be
    run(tmp_path, TOOLS / "incident-commander", "ledger", "verify", **settings)


def test_reflex_run_serves_all_on_one_port_in_production(browser, start, checkout, port):
    url = f"http://127.0.0.1:{port}/sub"
    command = (REFLEX, "run", "--env", "prod", "--frontend-port", port)
    start(checkout, *command, ready=f"{url}/health/ready", IC_PUBLIC_URL=url)
    visit_all_pages(browser, url)


def test_reflex_run_serves_two_ports_in_development(browser, start, checkout):
    front, back = free_port(), free_port()
    url, api = f"http://localhost:{front}", f"http://localhost:{back}"
    server = start(checkout, REFLEX, "run", "--frontend-port", front, "--backend-port", back, ready=f"{url}/ops")
    server.wait_until(lambda: http_client.get(f"{api}/health/ready").is_success, 120, "the backend")
    with contextlib.closing(Viewer(browser, url)) as viewer:
        page = viewer.open("/ops")
        expect(page.locator("#incidents")).to_contain_text(send_alert(api))
        sign_in(page)
