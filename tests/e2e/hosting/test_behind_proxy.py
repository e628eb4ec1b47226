"""The pages under a sub-path, and behind haproxy with TLS."""

import contextlib
import socket
import time
from http.client import HTTPConnection

import pytest
from playwright.sync_api import expect

from incident_commander.server.process import allow_many_connections
from tests import http_client
from tests.e2e.conftest import Viewer
from tests.e2e.operators import sign_in
from tests.loopback.secure_doors import write_certificate
from tests.running import REPOSITORY, ProcessGroup, free_port, require_program, wait_until

from .conftest import SECRET_KEY, TOOLS, send_alert, visit_all_pages

pytestmark = pytest.mark.e2e

UP = (TOOLS / "incident-commander", "up")


def test_a_second_server_serves_the_same_build_under_a_sub_path(viewer, browser, start, tmp_path, port):
    folder, url = tmp_path / "elsewhere", f"http://127.0.0.1:{port}/tools/ic"
    (folder / "runbooks").mkdir(parents=True)
    (folder / ".env").write_text(f"IC_PORT={port}\nIC_PUBLIC_URL={url}\nIC_RUNBOOKS_DIR=runbooks\n")
    (folder / "rxconfig.py").write_text("raise SystemExit('this belongs to another project')")
    second = start(folder, *UP, ready=f"{url}/health/ready")
    visit_all_pages(browser, url)
    assert "Building" not in second.log_tail()
    assert {path.name for path in folder.iterdir()} == {".env", ".data", "runbooks", "rxconfig.py"}
    page = viewer.open("/ops")
    page.goto(url)
    expect(page.locator("#installation")).to_contain_text("Health is shown to people who can read")
    page.goto(f"http://127.0.0.1:{port}/ops?status=closed")
    expect(page).to_have_url(f"{url}/ops?status=closed")


@pytest.mark.full
def test_both_servers_keep_the_idle_connections_of_a_proxy_and_still_accept_new_ones(start, tmp_path):
    def status(connection: HTTPConnection) -> int:
        connection.request("GET", "/health/live")
        with connection.getresponse() as answer:
            answer.read()
            return answer.status

    allow_many_connections()
    with contextlib.ExitStack() as stack:
        kept = []
        for command in ("up", "worker"):
            port = free_port()
            ready = f"http://127.0.0.1:{port}/health/live"
            start(tmp_path / command, UP[0], command, "--port", port, ready=ready, PYTHONPATH=REPOSITORY)
            for _ in range(1100):  # Granian accepts 1,024 by default
                stack.enter_context(socket.create_connection(("127.0.0.1", port)))
            kept.append(stack.enter_context(contextlib.closing(HTTPConnection("127.0.0.1", port, timeout=25))))
            assert status(kept[-1]) == 200
        time.sleep(32)  # by default, Uvicorn closes an idle connection after 5 s, and Granian after 30 s
        assert [status(each) for each in kept] == [200, 200]


@pytest.mark.full
@pytest.mark.parametrize(("path", "with_redis"), [("", True), ("/incidents", False)])
def test_two_workers_behind_haproxy_serve_all_pages_while_one_is_killed(
    browser, start, postgres, tmp_path, request, path, with_redis
):
    haproxy = require_program("haproxy")
    plain, secure, redis, *ports = (free_port() for _ in range(5))
    url = f"https://localhost:{secure}{path}"
    settings = {"IC_PUBLIC_URL": url, "IC_DATABASE_URL": postgres.database("template0"), "IC_SECRET_KEY": SECRET_KEY}
    if with_redis:
        command = [require_program("redis-server"), "--bind", "127.0.0.1", "--port", str(redis), "--save", ""]
        request.addfinalizer(ProcessGroup(command, log=tmp_path / "redis.log", cwd=tmp_path).stop)
        settings["REFLEX_REDIS_URL"] = f"redis://127.0.0.1:{redis}"
    probes = [f"http://127.0.0.1:{port}/health/ready" for port in ports]
    leader = start(tmp_path / "one", *UP, "--port", ports[0], ready=probes[0], **settings)
    pem = tmp_path / "both.pem"
    pem.write_bytes(b"".join(part.read_bytes() for part in write_certificate(tmp_path)))
    start(
        tmp_path, haproxy, "-f", REPOSITORY / "packaging/haproxy.cfg", ready=f"{url}/ops", CERTIFICATE=pem,
        LISTEN_ADDRESS="127.0.0.1", HTTP_PORT=plain, HTTPS_PORT=secure,
        WORKER_1=f"127.0.0.1:{ports[0]}", WORKER_2=f"127.0.0.1:{ports[1]}",
    )  # fmt: skip
    assert http_client.get(f"http://localhost:{plain}{path}/ops?a=b").headers["location"] == f"{url}/ops?a=b"

    with contextlib.closing(Viewer(browser, url)) as viewer:
        page = viewer.open("/ops")  # before the second worker starts, so that it is connected to the one that dies
        sign_in(page)
        assert {cookie["secure"] for cookie in page.context.cookies()} == {True}
        start(tmp_path / "two", *UP, "--port", ports[1], ready=probes[1], **settings)
        visit_all_pages(browser, url)
        assert [http_client.get(probe).json()["leader"] for probe in probes] == [True, False]

        leader.kill()
        assert {http_client.get(f"{url}/ops", verify=False).status_code for _ in range(10)} == {200}
        visit_all_pages(browser, url)
        expect(page.locator("#incidents")).to_contain_text(send_alert(url))
        expect(page.locator(".who:visible")).to_contain_text("Ada Lovelace")
        wait_until(lambda: http_client.get(probes[1]).json()["leader"], 120, "the second worker to lead")
