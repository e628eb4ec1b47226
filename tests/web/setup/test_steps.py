"""A step of Setup is done only when its outcome has been tested, and says so when it has broken since."""

import asyncio
import ssl
import subprocess
import threading
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from http.server import HTTPServer

import pytest

from incident_commander.core.access import Operator
from incident_commander.core.configuration.permission import SignInNotFresh
from incident_commander.core.entries import NotSaved
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.oncall.routes.editor import RoutesEditor
from incident_commander.web.setup.public_address import check_public_address, explain_unfit_address
from incident_commander.web.setup.systems import SystemConnections
from incident_commander.web.views.setup.checklist import build_setup_view
from incident_commander.web.views.setup.step import ChecklistStep
from incident_commander.web.views.setup.systems import SystemKind, SystemRow, build_systems_step
from incident_commander.web.views.setup.team import build_team_view
from tests.core.access.team import PASSWORD, URL, team_in
from tests.http_server import QuietHandler
from tests.running import free_port, require_program


@pytest.mark.parametrize(
    ("url", "problem"),
    [
        ("", "is not set"),
        ("https://localhost:8443", "opens only on the server itself"),
        ("http://incidents.example.com", "is plain HTTP"),
        ("https://10.0.0.5", "is a private address"),
        ("https://pager.internal/incidents", "is a private address"),
    ],
)
def test_an_address_that_a_phone_cannot_use_is_explained(url, problem):
    assert problem in explain_unfit_address(url)
    assert explain_unfit_address("https://incidents.example.com/sub") == ""


@contextmanager
def https_proxy(folder, forward):
    """Serve what `forward` answers for a path, with the self-signed certificate `folder/cert.pem`."""
    request = "req -x509 -newkey ed25519 -nodes -keyout key.pem -out cert.pem -subj /CN=proxy"
    command = [require_program("openssl"), *request.split(), "-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run(command, cwd=folder, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "cert.pem", folder / "key.pem")

    class Requests(QuietHandler):
        def do_GET(self):
            answer = forward(self.path)
            self.send_response(answer.status_code)
            self.end_headers()
            self.wfile.write(answer.content)

    with HTTPServer(("127.0.0.1", 0), Requests) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield f"https://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.mark.usefixtures("external_programs")
async def test_the_check_tells_this_installation_from_another_and_from_a_bad_certificate(tmp_path, monkeypatch):
    loop = asyncio.get_running_loop()
    async with team_in(tmp_path / "own", anonymous="none") as own, team_in(tmp_path / "other") as other:

        def forward(path):
            return asyncio.run_coroutine_threadsafe(own.visitor().get(path), loop).result()

        async def check(team, url):
            return (await check_public_address(team.commander.database, Settings(public_url=url))).detail

        with https_proxy(tmp_path, forward) as url:
            assert "is not valid: self-signed certificate" in await check(own, url)
            monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "cert.pem"))
            assert (await check(own, url)).startswith(f"The address answers. {url} opens only on the server")
            assert "but not from this installation" in await check(other, url)
        assert "got no answer" in await check(own, f"https://127.0.0.1:{free_port()}")


async def test_the_team_is_ready_when_a_test_page_has_reached_somebody_who_can_approve(tmp_path, receiver):
    async with team_in(tmp_path) as team:
        operations = team.commander.operations

        async def read_step():
            await operations.personal_channels.load()
            step = (await build_setup_view(operations)).team
            return step.state, step.status

        people = {"ana": {"notify": [receiver.webhook], "account": "ana"}}
        people["ben"] = {"notify": [f"json://127.0.0.1:{free_port()}"], "account": "ben"}
        invitation = await team.invitation("ana", "approver")
        await team.member("approver", "ben")
        editor = RoutesEditor(operations.database, operations.notifications)
        await editor.replace("Ada", 0, {"people": people, "routes": [{"notify": "ana", "then": ["ben"]}]})
        await operations.notifications.send_test("ana", "Ada")
        assert await read_step() == ("todo", "No test page has reached anybody who can approve fixes yet.")
        await operations.notifications.send_test("ben", "Ada")
        assert await read_step() == ("problem", "The last test page to ben failed. Send it again to see why.")
        await team.visitor().post("/api/session/invitation", json={"invitation": invitation, "password": PASSWORD})
        status = "A page has reached ana, who can approve fixes. Its links may not open on a phone."
        assert await read_step() == ("done", status)


async def test_refused_alerts_break_the_first_step(tmp_path):
    async with team_in(tmp_path) as team:
        operations = team.commander.operations
        await team.incident("checkout")
        assert (await build_setup_view(operations)).alerts.state == "done"
        await operations.notifications.warn("lost alerts//api/alerts/alertmanager", "Lost", "Alerts were lost.", 0)
        assert (await build_setup_view(operations)).alerts.state == "problem"


@pytest.mark.usefixtures("external_programs")
async def test_keys_are_made_only_after_a_fresh_sign_in_and_anybody_can_fetch_the_installer(tmp_path):
    require_program("ssh")
    async with team_in(tmp_path, anonymous="none", public_url=f"{URL}/sub") as team:
        setup, path = team.commander.operations.setup, "/sub/api/connect/hosts/install-host-probe.sh"

        def connect_as(minutes_ago):
            admin = Operator("Ada", "proof", signed_in_at=datetime.now(UTC) - timedelta(minutes=minutes_ago))
            return SystemConnections(setup.sections, setup.connections, admin, URL)

        with pytest.raises(SignInNotFresh):
            await connect_as(60).build_instructions("hosts", {})
        with pytest.raises(SignInNotFresh):
            await connect_as(60).connect("hosts", {"address": f"127.0.0.1:{free_port()}"})
        assert (await team.visitor().get(path)).status_code == 404
        steps = await connect_as(0).build_instructions("hosts", {})
        assert (await team.visitor().get(path)).text == steps[-1].file_text
        with pytest.raises(NotSaved, match='Fill in the field "Address"'):
            await connect_as(0).connect("hosts", {"address": " "})
        assert (await build_setup_view(team.commander.operations)).kinds == ()


@pytest.mark.parametrize(
    ("result", "source", "state"),
    [
        ("untested", HealthRow.untested("hosts", ""), "todo"),
        ("answered", HealthRow.untested("hosts", ""), "done"),
        ("untested", HealthRow(name="hosts", state="ok", detail=""), "done"),  # as after an upgrade
        ("failed", HealthRow.untested("hosts", ""), "problem"),
        ("answered", HealthRow(name="hosts", state="down", detail="10.0.0.11 does not answer."), "problem"),
    ],
)
def test_the_systems_are_done_while_one_answers_and_only_admins_see_which(result, source, state):
    system = SystemRow(platform="hosts", name="10.0.0.11", detail="", result=result)
    kinds = [SystemKind(platform="hosts", title="Linux host", systems=(system,))]
    for_admin, for_viewer = (
        build_systems_step(kinds, [source], ChecklistStep(), is_for_admin=is_admin) for is_admin in (True, False)
    )
    assert (for_admin.state, for_viewer.state) == (state, state)
    assert ("10.0.0.11" in repr(for_admin), "10.0.0.11" in repr(for_viewer)) == (state == "problem", False)


@pytest.mark.parametrize(("session_hours", "has_choice"), [(720, True), (8, False)])
async def test_setup_asks_for_a_lasting_session_until_a_device_has_one(tmp_path, session_hours, has_choice):
    async with team_in(tmp_path, session_hours=session_hours) as team:
        browser = await team.member("admin", "Ada")
        operations, ada = team.commander.operations, Operator("Ada", "")
        assert (await build_team_view(operations, ada)).stays_signed_in is not has_choice
        assert (await browser.post("/api/session/remember", json={})).status_code == 204
        assert (await build_team_view(operations, ada)).stays_signed_in
