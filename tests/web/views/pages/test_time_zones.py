"""No page shows a time in another zone than the reader's."""

import re
from datetime import UTC
from zoneinfo import ZoneInfo

import pytest
from pydantic import BaseModel

from incident_commander.core.base import get_utc_now
from incident_commander.core.texts.reader_zone import use_reader_zone
from incident_commander.web.views.local_times import VERBATIM, localise_view_times
from incident_commander.web.views.pages.address import PATHS, RECORDING, TABS, PageAddress
from incident_commander.web.views.pages.loading import Pages
from incident_commander.web.views.recording.folder import RecordingsFolder
from tests.core.access.team import team_in
from tests.running import REPOSITORY
from tests.web.views.addresses import INCIDENT_VIEWS

KOLKATA = ZoneInfo("Asia/Kolkata")
CLOCK = re.compile(r"(?<![\w:.+-])\d\d:\d\d(?::\d\d)?(?![\w:])")
QUOTATION = re.compile(r'"[^"<>]*"|&quot;.*?&quot;')
CONVERTED_BY_THEIR_VIEW = {
    "TimelineRow.title",
    "TimelineRow.detail",
    "PostmortemView.html",
    "UpdateRow.body",
    "PostmortemView.html_after",
}
DEFINED_IN_UTC = {"BudgetView.name"}
"""Budgets are counted in days that begin at midnight UTC, and say so."""
WHOLE_HOURS = {"TrendBar.label", "Tick.text", "BarPlot.summary"}
"""The steps of a trend begin at the same times of day in every zone."""


@pytest.fixture
async def team(tmp_path):
    async with team_in(tmp_path) as team:
        yield team


def texts(value, field=""):
    """Yield each text that the product wrote, with the name of its field."""
    if isinstance(value, str):
        yield field, QUOTATION.sub("", value)
    elif isinstance(value, tuple | list):
        for each in value:
            yield from texts(each, field)
    elif isinstance(value, BaseModel):
        for name, definition in type(value).model_fields.items():
            inner = f"{type(value).__name__}.{name}"
            is_converted = VERBATIM not in definition.metadata or inner in CONVERTED_BY_THEIR_VIEW
            if is_converted and name in value.model_fields_set:
                yield from texts(getattr(value, name), inner)


async def in_another_zone(read):
    """Return the texts of a view that name UTC, or that show a reader in India the same time as a reader in UTC."""
    views = {}
    for zone in (UTC, KOLKATA):
        with use_reader_zone(zone):
            views[zone] = list(texts(localise_view_times(await read(), get_utc_now())))
    in_utc = {(field, time) for field, text in views[UTC] for time in CLOCK.findall(text)}
    return {
        field: text[:300]
        for field, text in views[KOLKATA]
        if re.search(r"\bUTC\b", text) or any((field, time) in in_utc for time in CLOCK.findall(text))
    }


async def test_every_tab_of_a_real_and_of_a_recorded_incident_is_in_the_readers_zone(team):
    pages = Pages(team.commander.operations, RecordingsFolder(REPOSITORY / "assets" / "scenarios"))
    incidents = (await team.incident("checkout"), f"{RECORDING}ddos_attack-1")
    addresses = [PageAddress("incident", name, tab) for name in incidents for tab in INCIDENT_VIEWS]
    addresses += [PageAddress(page, tab=tab) for page in PATHS for tab in TABS.get(page, ("",))]
    found = await in_another_zone(pages.dashboard)
    for address in addresses:
        found |= await in_another_zone(lambda address=address: pages.page(address))
    assert [f"{field}: {text}" for field, text in found.items() if field not in DEFINED_IN_UTC | WHOLE_HOURS] == []


async def test_a_postmortem_is_the_same_in_every_zone_and_a_report_names_its_zone(team):
    pages = Pages(team.commander.operations, RecordingsFolder(REPOSITORY / "assets" / "scenarios"))
    await team.incident("checkout")
    documents = []
    for zone in (UTC, KOLKATA):
        with use_reader_zone(zone):
            postmortem = (
                await pages.page(PageAddress("incident", f"{RECORDING}ddos_attack-1", "postmortem"))
            ).postmortem
            report = localise_view_times(
                await pages.page(PageAddress("insights", tab="report")), get_utc_now()
            ).executive
        documents.append((postmortem.source, postmortem.markdown))
        assert report.markdown.partition("\n")[0].endswith(f"({zone})")
    assert documents[0] == documents[1]
    assert "Time (IST)" in postmortem.html_after


def test_no_component_labels_a_time_as_utc():
    label = re.compile(r'"( ?UTC[ .:]*|[^"]* \(UTC\))"')
    components = (REPOSITORY / "incident_commander" / "web" / "ui").rglob("*.py")
    lines = (f"{path.name}: {line.strip()}" for path in components for line in path.read_text("utf-8").splitlines())
    assert [line for line in lines if label.search(line) and "partition(" not in line] == []
