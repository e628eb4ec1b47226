"""A page has a recording in its HTML only for visitors who may see it, at the address that shows it."""

import httpx
import pytest

from incident_commander.core.settings import Settings
from incident_commander.web.ui.hosting.first_screens import may_show_first_screens, split_first_screens
from incident_commander.web.ui.hosting.static import StaticPages

PAGE = '<nav></nav><template id="first-screen-start"></template>$2,200<template id="first-screen-end"></template>'


@pytest.mark.parametrize(
    ("settings", "address", "is_shown"),
    [
        ({}, "/demo", True),
        ({"anonymous": "public"}, "/demo/?utm_source=mail", True),
        ({}, "/demo?case=3", False),
        ({"recordings_dir": "other"}, "/demo", False),
        ({"anonymous": "none"}, "/demo", False),
        ({"anonymous": "none"}, "/demo.html", False),
        ({"anonymous": "none"}, "/demo/first-screen.html", False),
    ],
)
async def test_who_receives_the_first_screen(tmp_path, settings, address, is_shown):
    (tmp_path / "demo").mkdir()
    for name in ("demo/index.html", "demo.html", "404.html"):
        (tmp_path / name).write_text(PAGE)
    split_first_screens(tmp_path)
    pages = StaticPages(tmp_path, "", lambda _: None, first_screens=may_show_first_screens(Settings(**settings)))
    async with httpx.AsyncClient(transport=httpx.ASGITransport(pages), base_url="http://pages") as client:
        html = (await client.get(address)).text
    assert ("<nav>" in html, "$2,200" in html) == (True, is_shown)
