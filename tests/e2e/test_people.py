"""An installation that is closed to visitors: invitation, roles, single sign-on and revocation in a browser."""

import pytest
from playwright.sync_api import expect

from tests import http_client
from tests.core.access.provider import provider_for
from tests.core.access.team import PASSWORD
from tests.core.access.test_rights import handlers
from tests.e2e.operators import press, sign_in
from tests.web.api.served import webhook

BY_NAME = """([name, form]) => new Promise((resolve) => {
  const socket = new WebSocket(`ws://${location.host}/_event/?EIO=4&transport=websocket`);
  const event = { name, payload: { form }, router_data: { pathname: "/ops", query: {}, asPath: "/ops" } };
  socket.onmessage = ({ data }) => {
    if (data.startsWith("0")) socket.send(`40/_event,{"token":"${crypto.randomUUID()}"}`);
    if (data.startsWith("40")) socket.send(`42/_event,${JSON.stringify(["event", event])}`);
    if (data.startsWith("42")) resolve(data), socket.close();
  };
})"""


@pytest.fixture(scope="module")
def issuer(server, tmp_path_factory):
    folder = tmp_path_factory.mktemp("closed")
    with provider_for(server.url, folder) as url:
        server.stop()
        server.start(
            IC_DATA_DIR=str(folder / "data"),
            IC_ANONYMOUS="none",
            IC_OIDC_ISSUER=url,
            IC_OIDC_CLIENT_ID="commander",
            IC_OIDC_CLIENT_SECRET="of-the-client",
            IC_GROUP_ROLES='{"sre": "viewer"}',
        )
        for service in ("checkout", "billing"):
            server.post("/api/alerts/alertmanager", webhook({"alertname": "Down", "service": service, "env": service}))
        yield url
    server.stop()
    server.start()


def test_from_an_invitation_to_a_revocation(issuer, server, viewer, axe):
    admin = viewer.open("/ops/account", hydrated=False)
    admin.wait_for_selector("button:has-text('single sign-on')", state="attached")
    sign_in(admin)
    press(admin, "Invite").get_by_label("Name or email").fill("<b>Grace")
    press(admin).get_by_label("Roles").fill("responder:checkout")
    press(admin, "Create invitation")
    link = admin.locator("#secret code").inner_text()
    assert axe(admin) == []

    page = viewer.open(link.removeprefix(server.url), width=390, hydrated=False)
    expect(page.get_by_label("Account name")).to_have_value("<b>Grace")
    page.get_by_label("New password").fill(PASSWORD)
    press(page, "Create my account")
    page.get_by_role("link", name="Go to the incidents").click()
    expect(page.locator("[data-incident]")).to_contain_text("checkout")
    assert page.evaluate("document.cookie") == ""
    assert "needs the role admin" in page.evaluate(BY_NAME, handlers()["AccountState.invite"])

    tab = page.context.new_page()
    tab.goto(f"{server.url}/ops/account")
    press(tab, "New token").get_by_label("Token name").fill("a script")
    press(tab).get_by_label("read").check()
    press(tab, "Create token")
    token = {"Authorization": f"Bearer {tab.locator('#secret code').inner_text()}"}
    assert http_client.get(f"{server.url}/api/session", headers=token).json()["rights"] == {"read": ["checkout"]}

    press(admin, "Revoke", "Revoke access")
    expect(page.locator("#closed")).to_contain_text("Sign in to see this page")
    assert http_client.get(f"{server.url}/api/incidents", headers=token).status_code == 401
    assert viewer.errors == []


def test_a_visitor_is_sent_nothing_until_a_single_sign_on_leads_back_to_the_page(issuer, server, viewer):
    page, frames = viewer.open("/", hydrated=False), []
    page.on("websocket", lambda socket: socket.on("framereceived", lambda frame: frames.append(frame)))
    for path in ("/transparency?fail=live", "/ops?q=down"):
        page.goto(server.url + path)
        expect(page.locator("#closed")).to_be_visible()
    assert "Sign in to do this" in page.evaluate(BY_NAME, handlers()["ControlState.throw_kill_switch"])
    assert "billing" not in "".join(frames)
    http_client.put(f"{issuer}/person", json={"sub": "7", "email": "alan@example.com", "groups": ["sre"]})
    press(page, "Sign in", "Continue with single sign-on")
    expect(page.locator("[data-incident]")).to_have_count(2)
    assert page.url.endswith("/ops?q=down")
    assert "billing" in "".join(frames)
    assert viewer.errors == []


def test_a_page_runs_no_script_that_is_put_into_it_and_cannot_be_framed(issuer, server, viewer):
    page = viewer.open("/", hydrated=False)
    page.evaluate("document.head.append(Object.assign(document.createElement('script'), {text: 'window.ran = 1'}))")
    assert page.evaluate("window.ran") is None
    for path in ("/ops", "/docs", "/api/incidents"):
        headers = server.get(path).headers
        assert (headers["x-frame-options"], headers["x-content-type-options"]) == ("DENY", "nosniff")
