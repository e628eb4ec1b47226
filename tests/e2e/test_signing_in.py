"""A phone signs in with a QR code, and the action that somebody chose before signing in continues."""

from uuid import uuid4

import pytest
from playwright.sync_api import expect

from tests import http_client
from tests.core.access.provider import provider_for
from tests.core.access.team import PASSWORD
from tests.e2e.operators import press, sign_in
from tests.e2e.test_on_call import opened

pytestmark = [pytest.mark.e2e, pytest.mark.full]


def test_the_chosen_action_continues_after_a_sign_in_but_not_after_cancelling(server, viewer):
    incident, _ = opened(server)
    page = viewer.open(f"/ops/incidents/{incident}", width=390)
    press(page, "Acknowledge", "Cancel", "More", "Hand over")
    sign_in(page)
    expect(page.get_by_role("dialog", name="Hand over").get_by_label("To")).to_be_visible()
    assert server.get(f"/api/incidents/{incident}/timeline").text.count("incident.taken") == 0

    page = viewer.open(f"/ops/incidents/{incident}")
    press(page, "Acknowledge")
    sign_in(page)
    expect(page.locator("#incident .status")).to_have_text("Acknowledged by Ada Lovelace")
    assert viewer.errors == []


@pytest.fixture
def single_sign_on(server, viewer, tmp_path):
    with provider_for(server.url, tmp_path) as issuer:
        http_client.put(f"{issuer}/person", json={"sub": "7", "email": "alan@example.com", "groups": ["sre"]})
        server.stop()
        server.start(
            IC_DATA_DIR=str(tmp_path / "data"),
            IC_OIDC_ISSUER=issuer,
            IC_OIDC_CLIENT_ID="commander",
            IC_OIDC_CLIENT_SECRET="of-the-client",
            IC_GROUP_ROLES='{"sre": "responder"}',
        )
        yield
    viewer.close()
    server.stop()
    server.start()


def test_the_chosen_action_continues_after_a_single_sign_on(single_sign_on, server, viewer):
    incident, _ = opened(server)
    path = f"/ops/incidents/{incident}"
    page = viewer.open(path, width=390)
    press(page, "More", "Hand over", "Continue with single sign-on")
    expect(page.get_by_role("dialog", name="Hand over").get_by_label("To")).to_be_visible()

    page = viewer.open(path)
    press(page, "Acknowledge", "Continue with single sign-on")
    expect(page.locator("#incident .status")).to_have_text("Acknowledged by alan@example.com")
    assert page.url == server.url + path

    incident, name = opened(server)
    page = viewer.open(f"/ops?q={name}", late_ms=300)
    press(page, "Acknowledge", "Continue with single sign-on")
    expect(page.locator("[data-group=taken]")).to_contain_text(name)
    events = server.get(f"/api/incidents/{incident}/timeline").json()["events"]
    assert [each["kind"] for each in events].count("incident.taken") == 1
    assert viewer.errors == []


def test_a_phone_signs_in_with_the_link_of_a_qr_code(server, viewer, axe, tmp_path):
    server.stop()
    server.start(IC_DATA_DIR=str(tmp_path))  # with an account, the other tests could not hand over to any name
    try:
        name = f"Ana {uuid4().hex[:4]}"
        invitation = server.act("POST", "/api/people", {"name": name, "roles": ["approver"]}).json()["url"]
        laptop = viewer.open(invitation.removeprefix(server.url), hydrated=False)
        laptop.get_by_label("New password").fill(PASSWORD)
        press(laptop, "Create my account")
        expect(laptop.locator("#approval-step")).to_contain_text("You can approve fixes for all services.")
        press(laptop, "Show a QR code")
        expect(laptop.get_by_alt_text("QR code")).to_be_visible()
        assert axe(laptop) == []
        link = laptop.get_by_role("button", name="Copy the link").get_attribute("data-copy").removeprefix(server.url)

        preview, phone = (viewer.open(link, width=390, hydrated=False) for _ in range(2))
        expect(preview.get_by_role("heading", name="Sign in this phone")).to_be_visible()
        press(phone, f"Sign in as {name}")
        expect(phone.get_by_role("heading", name="Get ready to be on call")).to_be_visible()
        assert phone.request.get(f"{server.url}/api/session").json()["name"] == name
        press(preview, f"Sign in as {name}")
        expect(preview.locator("#arrival-refusal")).to_contain_text("already been used")
        assert server.get("/inter.woff2").content.startswith(b"wOF2")
    finally:
        viewer.close()
        server.stop()
        server.start()
