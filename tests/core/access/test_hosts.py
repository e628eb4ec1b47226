"""A page that points its own name at the server (DNS rebinding) reads nothing; programs and proxies still work."""

import httpx
import pytest
from starlette.responses import PlainTextResponse

from incident_commander.core.settings import Settings
from incident_commander.web.ui.hosting.proxy import BehindProxy, KnownHosts
from tests.web.api.acting import ACTING
from tests.web.api.served import CHECKOUT, assert_refused, webhook

from .team import team_in

FOREIGN = {"Host": "other.example:8000"}
PUBLIC = "https://incidents.example"
OWN_NAMES = (
    "10.1.2.3", "10.1.2.3:8000", "[::1]:8000", "[2001:db8::7]", "localhost:8000", "app:8000", "ic.monitoring.svc:8000",
    "ic.monitoring.svc.cluster.local.", "host.docker.internal", "Incidents.Example", "api.example", "listed.example:81",
)  # fmt: skip


async def test_a_read_under_a_foreign_name_is_refused_whatever_headers_the_page_adds(tmp_path):
    async with team_in(tmp_path, proxy_user_header="X-User", group_roles={"*": "admin"}) as team:
        for path in ("/api/incidents", "/api/silences", "/metrics", "/health"):
            for forged in (
                {"Referer": "http://other.example:8000/"},
                {"X-Forwarded-Host": "localhost"},
                {"X-User": "Eve"},
                {"Authorization": "Basic eA=="},
            ):
                refusal = assert_refused(await team.visitor(**FOREIGN, **forged).get(path), 403, "Host")
                assert 'add "http://other.example" to IC_ALLOWED_ORIGINS' in refusal["remedy"]
        guess = await team.visitor(**FOREIGN, Authorization="Bearer guessed").get("/api/incidents")
        assert guess.status_code == 401


async def test_the_backend_of_reflex_deploy_answers_probes_under_a_name_that_it_does_not_know(tmp_path):
    async with team_in(tmp_path, public_url=PUBLIC, anonymous="none") as team:
        for path in ("/health", "/health/live", "/health/ready", "/docs", "/openapi.json"):
            assert (await team.visitor(**FOREIGN).get(path)).status_code == 200, path


async def test_addresses_private_names_and_configured_names_may_read(tmp_path):
    names = {"public_url": PUBLIC, "backend_url": "https://api.example", "allowed_origins": ["http://listed.example"]}
    async with team_in(tmp_path, **names) as team:
        for host in OWN_NAMES:
            for path in ("/api/incidents", "/metrics"):
                assert (await team.visitor(Host=host).get(path)).status_code == 200, host


async def test_on_a_network_senders_scrapes_proxies_and_people_use_names_that_the_server_does_not_know(tmp_path):
    async with team_in(tmp_path, host="0.0.0.0", public_url=PUBLIC, trusted_proxies=["10.9.0.0/16"]) as team:
        program = team.visitor("10.1.2.3", Host="ic.monitoring:8000")
        assert (await program.post("/api/alerts/alertmanager", json=webhook(CHECKOUT))).status_code == 200
        for path in ("/metrics", "/health", "/health/live", "/api/session"):
            assert (await program.get(path)).status_code == 200, path
        assert_refused(await program.get("/api/incidents"), 403, "Host")
        session = {"Cookie": "; ".join(map("=".join, (await team.member("viewer")).cookies.items()))}
        for proof in (ACTING, session, {"Origin": PUBLIC}, {"Referer": f"{PUBLIC}/ops"}):
            assert (await program.get("/api/incidents", headers=proof)).status_code == 200, proof
        assert (await team.visitor("10.9.0.1", **FOREIGN).get("/api/incidents")).status_code == 200


@pytest.mark.parametrize(("bound", "status"), [("127.0.0.1", 403), ("0.0.0.0", 200)])
async def test_pages_and_the_websocket_on_loopback_need_a_known_name(bound, status):
    settings, sent = Settings(host=bound, public_url=PUBLIC), []
    pages = httpx.ASGITransport(KnownHosts(PlainTextResponse("a page"), settings))
    async with httpx.AsyncClient(transport=pages, base_url=PUBLIC) as client:
        assert (await client.get("/ops")).text == "a page"
        answer = await client.get("/ops", headers=FOREIGN)
    assert (answer.status_code, "IC_ALLOWED_ORIGINS" in answer.text) == (status, status == 403)

    async def record(first, *_):
        sent.append(first["type"])

    scope = {"type": "websocket", "scheme": "ws", "path": "/_event/", "headers": [(b"host", b"other.example")]}
    await BehindProxy(record, settings)(scope, None, record)
    assert sent == ["websocket.close" if status == 403 else "websocket"]
