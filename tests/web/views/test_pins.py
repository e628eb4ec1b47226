"""Pinned items: where they appear, who sees them, and where they must never appear."""

import asyncio
from datetime import timedelta
from zoneinfo import ZoneInfo

import pytest
from markdown_it import MarkdownIt

from incident_commander.core.base import get_utc_now
from incident_commander.core.diagnosis.telemetry_summary import EventItem, FactItem, LogItem, LogLine, TelemetrySummary
from incident_commander.core.event import INSTALLATION
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change
from incident_commander.core.telemetry import Window
from incident_commander.core.texts.reader_zone import use_reader_zone
from incident_commander.incidents.people.pins import MAX_PINS
from incident_commander.incidents.summaries.storage import expire_summaries, load_summary, store_summary
from incident_commander.web.ui.ops.incident.commands import run_incident_command
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from tests.core.access.team import team_in
from tests.web.views.addresses import INCIDENT_VIEWS

pytestmark = pytest.mark.usefixtures("long_computation")

NOW = get_utc_now()
HOSTILE = "``` <img src=x> [pay](https://evil.example) **bold** | # heading at 12:00:00 UTC"
LOG = LogItem(
    id="log",
    service="cart",
    began=NOW - timedelta(minutes=10),
    about="payroll",
    meaning="payroll refuses connections",
    level="ERROR",
    template="<*>",
    trend="new",
    before=0,
    since=41,
    lines=(LogLine(at=NOW, text=HOSTILE),),
)
SALARIES = EventItem(id="deploy", service="payroll", began=NOW + timedelta(hours=1), event="deploy", text="salaries")
PROVIDER = FactItem(id="provider", service=None, origin="provider", text="A provider reports an incident.")


def summary(*items):
    return TelemetrySummary(window=Window(start=NOW - timedelta(hours=1), end=NOW), onset=NOW, items=items)


class Pinning:
    """An incident of `cart` whose summary has the three items."""

    def __init__(self, team, incident):
        self.team, self.incident, self.database = team, incident, team.commander.database
        self.api = f"/api/incidents/{incident}"

    @classmethod
    async def open(cls, team, service="cart"):
        opened = cls(team, await team.incident(service))
        await store_summary(opened.database, opened.incident, summary(LOG, SALARIES, PROVIDER))
        return opened

    async def run(self, do, item="", within=None, by="Ada", **fields):
        form = {"do": do, "incident": self.incident, "item": item, **fields}
        return await run_incident_command(self.team.commander.operations, by, form, within, within)

    async def tab(self, tab, within=None, **parameters):
        address = PageAddress("incident", self.incident, tab, tuple(parameters.items()), within)
        return await Pages(self.team.commander.operations, None).page(address)

    async def pins(self, within=None):
        return [row for row in (await self.tab("timeline", within)).timeline if row.kind == "pin"]


@pytest.fixture
async def cart(tmp_path):
    async with team_in(tmp_path, anonymous="public") as team:
        yield await Pinning.open(team)


async def test_a_pin_is_in_the_timeline_at_its_own_time_and_outlasts_the_summary(cart):
    around_now = (item.updated({"began": get_utc_now() + (item.began - NOW)}) for item in (LOG, SALARIES))
    await store_summary(cart.database, cart.incident, summary(*around_now))
    await asyncio.gather(cart.run("pin", "log", text="forged"), cart.run("pin", "log"), cart.run("pin", "deploy"))
    await cart.run("pin", "log", by="Ben")
    await store_summary(cart.database, cart.incident, summary())

    newest, *events, oldest = (await cart.tab("timeline")).timeline
    assert events
    assert all(row.kind != "pin" for row in events)
    assert (newest.title, newest.quotation) == ("Deployment in payroll", "salaries")
    assert (oldest.title, oldest.quotation, oldest.actor) == ("Log pattern in cart", HOSTILE, "Pinned by Ada")
    assert oldest.detail == "The pattern had 41 lines after the problem began, and 0 lines before."

    linked = (await cart.tab("investigate", item="log")).investigate
    assert (linked.focused, [row.quote for row in linked.logs.rows]) == ("log", [HOSTILE])

    await cart.run("unpin", "log")
    await cart.run("unpin", "log")
    assert (await cart.tab("timeline")).pinned == ("deploy",)
    with pytest.raises(NotPossible, match="no longer in the incident's data"):
        await cart.run("pin", "log")


async def test_a_pin_of_a_sampled_pattern_gives_its_counts_as_lower_bounds(cart):
    await store_summary(cart.database, cart.incident, summary(LOG.updated({"is_sampled": True, "before": 2})))
    await cart.run("pin", "log")
    (pin,) = await cart.pins()
    assert pin.detail == "The pattern had at least 41 lines after the problem began, and at least 2 lines before."


@pytest.mark.usefixtures("processes")
async def test_the_internal_postmortem_has_later_pins_as_text_but_never_stores_them(cart):
    async with cart.database.write() as unit:
        written = {"markdown": "# Cart\n\n## Summary\n\nIt broke.\n\n## Key events\n\nNone.\n"}
        await record_manual_change(unit, cart.incident, "postmortem.written", "communication", written)
    await cart.run("resolve", reason="fixed")
    await cart.run("pin", "log")

    with use_reader_zone(ZoneInfo("Asia/Tokyo")):
        shown = (await cart.tab("postmortem")).postmortem
    assert " JST. The pattern had 41 lines" in shown.html_after
    assert "JST" not in shown.markdown
    assert shown.markdown.index("## Summary") < shown.markdown.index("## Pinned") < shown.markdown.index("## Key")
    assert "evil.example" not in shown.source
    assert (
        "<code>``` &lt;img src=x&gt; [pay](https://evil.example) **bold** | # heading at 12:00:00 UTC\n"
        in shown.html_after
    )

    await cart.run("postmortem", markdown="# Rewritten", revision="0")
    download = (await cart.team.operator.get(f"{cart.api}/postmortem/file")).text
    assert [each.content for each in MarkdownIt().parse(download) if each.type == "code_block"] == [f"{HOSTILE}\n"]
    pdf = await cart.team.operator.get(f"{cart.api}/postmortem/file?format=pdf")
    assert pdf.content.startswith(b"%PDF")
    assert b"/URI" not in pdf.content


async def test_people_pin_see_and_unpin_only_the_items_of_their_own_services(cart):
    for hidden in ("deploy", "provider"):
        with pytest.raises(NotPossible):
            await cart.run("pin", hidden, ("cart",))
        await cart.run("pin", hidden)
        await cart.run("unpin", hidden, ("cart",))
    await cart.run("pin", "log", ("cart",))
    await cart.run("unpin", "log", ("cart",))
    await cart.run("pin", "log")
    await store_summary(cart.database, cart.incident, summary())
    linked = (await cart.tab("investigate", ("cart",), item="log")).investigate
    assert linked.focused == "log"
    assert "payroll" not in linked.model_dump_json().lower()

    assert [row.item for row in await cart.pins()] == ["deploy", "provider", "log"]
    assert [row.item for row in await cart.pins(("cart",))] == ["log"]
    download = (await (await cart.team.member("viewer:cart")).get(f"{cart.api}/postmortem/file")).text
    assert HOSTILE in download
    assert "salaries" not in download
    assert "provider reports" not in download


async def test_the_ledger_records_who_changed_a_pin_but_not_its_content(cart):
    for do, by in (("pin", "Ada"), ("pin", "Ben"), ("unpin", "Cy"), ("unpin", "Di")):
        await cart.run(do, "log", by=by)
    async with cart.database.read() as unit:
        events = [each for each in await unit.ledger.of_incident(INSTALLATION) if each.kind.startswith("pin.")]
    payload = {"incident_id": cart.incident, "item": "log"}
    assert [(each.kind, each.actor, each.payload) for each in events] == [
        ("pin.added", "Ada", payload),
        ("pin.removed", "Cy", payload),
    ]


async def test_a_pin_reaches_neither_the_incidents_events_nor_a_visitor_nor_the_public_postmortem(cart):
    operator, visitor = cart.team.operator, cart.team.visitor()
    (await operator.post(f"{cart.api}/edit", json={"public": True})).raise_for_status()
    ledger = (await operator.get(f"{cart.api}/timeline")).json()
    await cart.run("pin", "log")
    assert (await operator.get(f"{cart.api}/timeline")).json() == ledger

    seen = [(await cart.tab(tab, (), item="log")).model_dump_json() for tab in INCIDENT_VIEWS]
    seen += [(await visitor.get(cart.api + path)).raise_for_status().text for path in ("", "/postmortem/file")]
    seen.append((await cart.tab("postmortem", audience="public")).postmortem.model_dump_json())
    seen.append((await operator.get(f"{cart.api}/postmortem/file?audience=public")).raise_for_status().text)
    assert not [each for each in seen if "evil.example" in each or "Pinned" in each]


async def test_pins_are_limited_but_a_merge_keeps_those_of_both_incidents(cart):
    other = await Pinning.open(cart.team, "search")
    await other.run("pin", "deploy")
    many = [PROVIDER.updated({"id": str(number)}) for number in range(MAX_PINS)]
    await store_summary(cart.database, cart.incident, summary(LOG, *many))
    for each in many:
        await cart.run("pin", each.id)
    with pytest.raises(NotPossible, match=f"at most {MAX_PINS} pins"):
        await cart.run("pin", "log")

    await cart.run("merge", other=other.incident)
    assert len(await cart.pins()) == MAX_PINS + 1
    assert [row.item for row in await other.pins()] == ["deploy"]


async def test_the_summary_of_an_ended_incident_expires_and_everything_else_stays(cart, monkeypatch):
    monkeypatch.setattr("incident_commander.incidents.summaries.storage._NAMES_AT_ONCE", 1)
    still_open = await Pinning.open(cart.team, "mail")
    await cart.run("pin", "log")
    async with cart.database.write() as unit:
        ended_at = cart.database.now()
        incident = await unit.incidents.get(cart.incident)
        await unit.incidents.update(incident.updated({"status": "closed", "ended_at": ended_at}))

    async def has_summary(pinning):
        async with cart.database.read() as unit:
            return await load_summary(unit, pinning.incident) is not None

    await expire_summaries(cart.database, ended_at)
    assert await has_summary(cart)
    pins = await cart.pins()
    await expire_summaries(cart.database, ended_at + timedelta(days=1))
    assert (await has_summary(cart), await has_summary(still_open)) == (False, True)
    assert (await cart.tab("investigate")).investigate.nothing == "The telemetry of this incident has expired"
    assert await cart.pins() == pins != []
    async with cart.database.read() as unit:
        assert (await unit.incidents.get(cart.incident)).ended_at == ended_at
