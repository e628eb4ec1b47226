"""Takes the README's pictures from a real fix on the example shop: `python -m tests.e2e.pictures`.

It needs Prometheus, Alertmanager and Chromium, and waits about six minutes for the alert and the verification.
"""

import base64
import re
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

from dotenv import dotenv_values
from playwright.sync_api import expect, sync_playwright

from tests.core.access.team import PASSWORD
from tests.e2e.conftest import ARGUMENTS, Server, chromium
from tests.example_shop import copy_shop, shop_ports, up_arguments
from tests.loopback.receiver import receiving
from tests.running import REPOSITORY, ProcessGroup, wait_until

PICTURES = REPOSITORY / "docs"
PATIENCE_SECONDS = 600
PHONE = {"viewport": {"width": 390, "height": 740}, "device_scale_factor": 2, "reduced_motion": "reduce"}
LAPTOP = {"viewport": {"width": 1280, "height": 760}, "reduced_motion": "reduce"}
ROUTES = """
people.Ana = {{ notify = "{phone}/ana", account = "Ana" }}
schedules.shop.time_zone = "UTC"
schedules.shop.layers = [{{ people = ["Ana"], rotation = "weekly", start = 2026-01-05, handover = "09:00" }}]
routes = [{{ notify = "shop" }}]
"""
STYLE = """
body { margin: 0; padding: 24px; display: flex; gap: 24px; background: #eef1f6 }
figure { margin: 0; width: 390px }
figcaption { margin-bottom: 12px; text-align: center; font: 600 19px system-ui; color: #1b2330 }
img { display: block; width: 100%; border-radius: 18px; box-shadow: 0 2px 12px #1b233033 }
"""


def main():
    with ExitStack() as stack:
        folder = Path(stack.enter_context(TemporaryDirectory()))
        server, messages = Server(folder), stack.enter_context(receiving())
        shop = [sys.executable, copy_shop(folder / "shop")]
        arguments = up_arguments(shop_ports() | {"commander": server.port})
        running = stack.enter_context(ProcessGroup([*shop, *arguments], log=folder / "shop.log"))
        running.wait_until(lambda: "The shop is running" in running.log_tail(), PATIENCE_SECONDS, "the shop")
        stack.callback(server.stop)
        start_server(server, folder, messages)
        browser = stack.enter_context(sync_playwright()).chromium.launch(executable_path=chromium(), args=ARGUMENTS)
        expect.set_options(timeout=PATIENCE_SECONDS * 1000)
        phone, laptop = sign_in(browser, server)
        subprocess.run([*shop, "deploy", "1.1"], check=True)
        link = wait_for_approval_link(messages)
        photograph(laptop, f"{server.url}/ops", "ops.png")
        arrange(browser, approve_fix(phone, link), "fix.png")
        photograph(laptop, f"{server.url}/demo", "demo.png")
        photograph(laptop, f"{server.url}/transparency", "transparency.png")


def start_server(server, folder, messages):
    (routes := folder / "routes.toml").write_text(ROUTES.format(phone=messages.url.replace("http", "json")))
    written = dotenv_values(folder / "shop/.env")
    files = ("IC_POLICY_FILE", "IC_RESOURCES_FILE", "IC_TOPOLOGY_FILE")
    server.start(
        **{name: written[name] for name in ("IC_PROMETHEUS_URL", "IC_RUNBOOK_SECRETS")},
        **{name: str(folder / "shop" / written[name]) for name in files},
        IC_NOTIFY_FILE=str(routes),
        IC_PUBLIC_URL=server.url,
    )


def sign_in(browser, server):
    """Return a page on Ana's phone and one on her laptop."""
    invited = server.act("POST", "/api/people", {"name": "Ana", "roles": ["approver"]}).json()["url"]
    phone = browser.new_context(**PHONE)
    accepted = {"invitation": invited.partition("#invitation=")[2], "password": PASSWORD}
    assert phone.request.post(f"{server.url}/api/session/invitation", data=accepted).ok
    return phone.new_page(), browser.new_context(**LAPTOP, storage_state=phone.storage_state()).new_page()


def wait_for_approval_link(messages):
    def list_requests():
        return [message for message in messages.posted("/ana") if "needs your approval" in message["title"]]

    request = wait_until(list_requests, PATIENCE_SECONDS, "a request for approval")[0]
    return re.search(r"http\S+/api/ack/\S+", request["message"])[0]


def approve_fix(phone, link):
    """Approve the fix, and return the phone's screens by their captions."""
    phone.goto(link)
    screens = {"1. You are paged, with the cause": phone.screenshot()}
    phone.get_by_role("link", name="Review fix").click()
    expect(approve := phone.get_by_role("button", name="Approve as Ana")).to_be_visible()
    screens["2. You approve the fix"] = phone.screenshot()
    approve.click()
    phone.get_by_role("link", name="Follow the fix").click()
    expect(phone.locator("#incident .head-marks .status")).to_have_text("Resolved")
    expect(phone.locator("#fix-title")).to_have_text("Fixed")
    phone.wait_for_timeout(8000)  # for the plot's last points
    from_the_fix = {"x": 0, "y": phone.locator("#fix-title").bounding_box()["y"] - 24, **PHONE["viewport"]}
    screens["3. The recovery is verified"] = phone.screenshot(full_page=True, clip=from_the_fix)
    return screens


def photograph(page, url, name):
    page.goto(url)
    page.wait_for_timeout(15_000)  # for the live data and the charts
    page.screenshot(path=PICTURES / name)


def arrange(browser, screens, name):
    """Save the screens side by side, below their captions."""
    figures = ""
    for caption, picture in screens.items():
        source = f"data:image/png;base64,{base64.b64encode(picture).decode()}"
        figures += f'<figure><figcaption>{caption}</figcaption><img src="{source}"></figure>'
    page = browser.new_page(viewport={"width": 414 * len(screens) + 24, "height": 100}, device_scale_factor=1.25)
    page.set_content(f"<style>{STYLE}</style>{figures}")
    page.screenshot(path=PICTURES / name, full_page=True)


if __name__ == "__main__":
    main()
