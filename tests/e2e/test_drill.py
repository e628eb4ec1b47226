"""An admin runs a drill from the Setup page, and approves it on a phone. The host has a real sshd and probe."""

import re

import pytest
from playwright.sync_api import expect

from tests.hosts.private_host import private_host
from tests.loopback.receiver import receiving
from tests.platforms.hosts.actions.test_real_probe import write_hosts_file
from tests.running import wait_until
from tests.web.setup.drilling import write_team_files

from .conftest import Server, Viewer
from .operators import sign_in

pytestmark = [pytest.mark.usefixtures("external_programs"), pytest.mark.full]


@pytest.fixture
def site(tmp_path, browser):
    with private_host() as host, host.sshd() as sshd, receiving() as receiver:
        host.install_probe()
        host.install_app()
        host.sample()
        write_hosts_file(tmp_path, sshd)
        files = {"hosts_file": tmp_path / "hosts.toml", **write_team_files(tmp_path, receiver)}
        server = Server(tmp_path)
        viewer = Viewer(browser, server.url)
        try:
            server.start(**{f"IC_{name.upper()}": str(path) for name, path in files.items()})
            yield viewer, receiver
        finally:
            viewer.close()
            server.stop()


def test_a_drill_is_denied_and_then_approved_on_a_phone_that_first_has_to_sign_in(site, axe):
    viewer, receiver = site
    laptop = viewer.open("/ops/setup#drill")
    sign_in(laptop, "Ada")
    headline = laptop.locator("#drill-headline")
    laptop.get_by_role("button", name="Run a drill").click()
    expect(laptop.locator("[data-link=page]")).to_contain_text("Passed")
    laptop.get_by_role("link", name="Open the approval here").click()
    laptop.get_by_role("button", name="Deny the fix").click()
    laptop.get_by_role("link", name="See the result").click()
    expect(headline).to_have_text("The drill failed, because the paged person did not approve. Nothing was changed.")

    laptop.get_by_role("button", name="Run a drill").click()
    wait_until(lambda: len(receiver.posted("/ada")) == 2, 60, "the second page")
    (path,) = re.findall(r"/api/ack/\S+", receiver.posted("/ada")[-1]["message"])
    phone = viewer.open(path, width=390, height=664, dark=True)
    phone.get_by_role("button", name="Acknowledge as Ada").click()
    phone.get_by_role("link", name="Sign in to approve").click()
    phone.get_by_role("button", name="Sign in to approve").click()
    sign_in(phone, "Ada")
    expect(phone.get_by_role("link", name="Open the approval here")).to_be_in_viewport()
    phone.get_by_role("link", name="Open the approval here").click()
    expect(phone.locator("main")).to_contain_text("Nothing will change.")
    assert not axe(phone)
    phone.get_by_role("button", name="Approve as Ada").click()
    phone.get_by_role("link", name="See the result").click()

    for page in (laptop, phone):
        expect(page.locator("#drill-headline")).to_contain_text("The drill passed. Nothing was changed.")
        expect(page.locator("[data-link=permission]")).to_contain_text("probe.ini on web-1 allows it")
        assert not axe(page)
        assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    assert not receiver.posted("/ben")
    assert not viewer.errors
