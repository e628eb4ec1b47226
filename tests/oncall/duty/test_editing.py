"""Admins edit the people, schedules and routes through the API, without a file or a restart."""

import asyncio
import tomllib
from datetime import UTC, datetime

import pytest

from incident_commander.core.access.overview import Person
from incident_commander.core.base import get_utc_now
from incident_commander.oncall.routes.documents import build_routes_document, format_routes_toml
from incident_commander.oncall.routes.routing_file import RoutingFile
from incident_commander.oncall.routes.stored import UNREADABLE
from incident_commander.oncall.service import Notifications
from incident_commander.server.connections import create_routing
from incident_commander.web.setup.saved import WITH_ROUTES, load_saved
from incident_commander.web.views.on_call.forms import FORMS
from incident_commander.web.views.on_call.forms.fields import RoutesDraft
from tests.core.access.team import team_in

PATH = "/api/on-call/routes"
FILE = """
[people.ana]
notify = "json://127.0.0.1:9/s3cret-ana"
then = [{ after_minutes = 2.5, notify = "json://127.0.0.1:9/s3cret-sms" }]
names = ["Lopez, Ana"]
account = "ana@example.com"

[people."Bén B."]
notify = "json://127.0.0.1:9/s3cret-ben"

[channels]
chat = "json://127.0.0.1:9/s3cret-chat"

[schedules.calendar]
ical = "http://127.0.0.1:9/s3cret.ics"
warn_of_gaps = false

[schedules.shop]
time_zone = "Europe/Berlin"
layers = [
  { people = ["ana"], start = 2020-01-06, handover = "10:30", every = 2 },
  { people = [["ana", "Bén B."]], start = 2020-01-06, end = 2020-03-02, hours = "Mon,Fri 09:00-17:00 UTC", count_days = "all" },
]

[[routes]]
labels = { team = ["data", "ml-*"] }
matchers = 'tier!="3"'
notify = ["Bén B.", "chat"]
repeat = 5

[[routes]]
notify = "shop"
then = "Bén B."
take_within_minutes = 5
"""  # noqa: E501


@pytest.fixture
async def team(tmp_path):
    async with team_in(tmp_path) as team:
        (await team.operator.post(f"{PATH}/import", json={"revision": 0, "toml": FILE})).raise_for_status()
        yield team


async def current(team):
    return (await team.operator.get(PATH)).json()


async def put(team, now, **more):
    return await team.operator.put(PATH, json={"revision": now["revision"], "routes": now["routes"], **more})


def refusal(answer):
    assert "s3cret" not in answer.text
    return answer.status_code, answer.json()["error"]["field"]


async def test_saved_routes_reach_other_workers_and_commands_and_their_urls_stay_secret(team):
    commander, expected = team.commander, RoutingFile.model_validate(tomllib.loads(FILE))
    other = Notifications(commander.database, create_routing(commander.settings), "http://127.0.0.1/ops")
    await other.load_saved_routes(read_calendars=False)
    command = create_routing(await load_saved(commander.database, commander.settings, WITH_ROUTES))
    assert commander.notifications.routing.file == other.routing.file == command.file == expected
    assert other.routing.person("Ana@example.com").name == "ana"

    export = (await team.operator.get(f"{PATH}/export")).text
    changed = export.replace("take_within_minutes = 5", "take_within_minutes = 7")
    preview = await team.operator.post(f"{PATH}/preview", json={"toml": changed, "labels": {"service": "shop"}})
    steps = preview.json()["escalations"][0]["steps"]
    assert [(each["paged"], each["after_minutes"]) for each in steps] == [(["ana"], 0), (["Bén B."], 7)]
    saved = await team.operator.post(f"{PATH}/import", json={"revision": 1, "toml": changed})
    assert (saved.json()["undoable"], commander.notifications.routing.file.people) == (
        "changed: route 2",
        expected.people,
    )
    async with commander.database.read() as unit:
        events, stored = await unit.ledger.of_kinds(("routes.changed",)), await unit.values.get("saved/routes")
    assert [each.payload["revision"] for each in events] == [1, 2]
    overview = await team.operator.get("/api/on-call")
    assert (overview.json()["has_routes"], overview.json()["has_routes_file"]) == (True, False)
    assert "s3cret" not in f"{export}{preview.text}{saved.text}{overview.text}{events}{stored}"

    assert (await team.operator.post(f"{PATH}/undo", json={"revision": 2})).json()["revision"] == 3
    assert commander.notifications.routing.file == expected
    assert refusal(await team.operator.post(f"{PATH}/undo", json={"revision": 3})) == (409, "confirm")
    await team.operator.post(f"{PATH}/undo", json={"revision": 3, "confirm": True})
    await other.load_saved_routes()
    assert (other.routing.file, other.routing.channels, other.routing.on_call.schedules) == (None, {}, {})
    assert refusal(await team.operator.post(f"{PATH}/undo", json={"revision": 4})) == (422, "routes")

    async with commander.database.write() as unit:
        await unit.values.put("saved/routes", {"encrypted": "with another key"})
        await unit.values.put("saved/routes revision", {"revision": 5})
    await other.load_saved_routes()
    assert UNREADABLE in [row.detail for row in await other.state()]


async def test_conflicting_invalid_and_risky_changes_are_not_saved(team):
    one, two = await current(team), await current(team)
    one["routes"]["routes"][1]["take_within_minutes"], two["routes"]["routes"][1]["take_within_minutes"] = 6, 7
    answers = await asyncio.gather(put(team, one), put(team, two))
    assert sorted(each.status_code for each in answers) == [200, 409]

    for url in ("nosuch://s3cret", "syslog://s3cret", "saved:json:unknown", ["json://127.0.0.1:9/s3cret"]):
        now = await current(team)
        now["routes"]["people"]["ana"]["notify"] = [url]
        assert refusal(await put(team, now)) == (422, "routes")
    now = await current(team)
    now["routes"]["routes"][1]["notify"] = "json://127.0.0.1:9/s3cret"
    assert refusal(await put(team, now)) == (422, "routes")
    assert refusal(await team.operator.post(f"{PATH}/import", json={"toml": "s3cret"})) == (422, "revision")

    now = await current(team)
    now["routes"]["routes"].insert(1, {"services": "batch", "notify": []})
    assert refusal(await put(team, now)) == (409, "confirm")
    now = (await put(team, now, confirm=True)).json()
    assert now["undoable"] == "added: route 2"
    now["routes"]["routes"].insert(0, {"severities": "medium", "notify": []})
    now = (await put(team, now)).json()  # the confirmed mute is not questioned again
    now["routes"]["routes"].insert(0, now["routes"]["routes"].pop(2))
    assert refusal(await put(team, now)) == (409, "confirm")  # it would now mute the data team's alerts too

    now = await current(team)
    now["routes"]["people"]["ana"] = {"notify": []}
    assert "ana would have no channel left" in (await put(team, now)).text
    assert (await put(team, now, confirm=True)).is_success
    routing = team.commander.notifications.routing
    assert [each.name for each in routing.chain(routing.file.routes[-1], get_utc_now()).steps[0]] == ["Bén B."]


async def test_a_configured_file_takes_precedence_and_is_read_only(tmp_path):
    (file := tmp_path / "routes.toml").write_text(FILE, "utf-8")
    async with team_in(tmp_path / "data", notify_file=file) as team:
        now = await current(team)
        assert (now["source"], "s3cret" in str(now)) == ("file", False)
        assert refusal(await put(team, now)) == (409, "routes")


def submitted(kind, subject, **answers):
    """The routes of FILE after a form was sent with the values that it shows, apart from `answers`."""
    draft = RoutesDraft(build_routes_document(RoutingFile.model_validate(tomllib.loads(FILE))), [], get_utc_now())
    form = FORMS[kind](draft, subject)
    form.submit({each.name: each.value for each in form.fields} | answers)
    return RoutingFile.model_validate(draft.routes)


def test_an_export_and_an_unchanged_form_lose_nothing():
    file = RoutingFile.model_validate(tomllib.loads(FILE))
    assert RoutingFile.model_validate(tomllib.loads(format_routes_toml(build_routes_document(file)))) == file
    subjects = {"person": file.people, "channel": file.channels, "schedule": file.schedules, "route": "12"}
    for kind, names in (subjects | {"layer": ("1 shop", "2 shop")}).items():
        assert [submitted(kind, name) for name in names] == [file] * len(names)


def test_the_route_form_sets_the_working_hours_outside_which_risks_page():
    route = submitted("route", "2", page_risks_outside="Mon-Fri 09:00-17:00 UTC").routes[1]
    assert [each.written for each in route.page_risks_outside] == ["Mon-Fri 09:00-17:00 UTC"]


def test_forms_add_and_remove_entries():
    ana = submitted("person", "ana", **{"remove-1": "on"}).people["ana"]
    assert (ana.notify, ana.destinations) == ((), ("json://127.0.0.1:9/s3cret-sms",))
    assert submitted("person", "", name="cleo", url="json://127.0.0.1:9").people["cleo"].account == "cleo"
    without = submitted("remove-person", "Bén B.")
    assert [(each.notify, each.then) for each in without.routes] == [(("chat",), ()), (("shop",), ())]
    assert submitted("remove-schedule", "shop").routes[1].notify == ("Bén B.",)
    route = submitted("route", "", matchers="team=db", position="1", **{"notify-0": "chat", "then-3": "ana"}).routes[0]
    assert (route.matchers, route.notify, route.then) == (('team="db"',), ("chat",), ("ana",))
    added = submitted("schedule", "", name="night", time_zone="UTC", people="ana, ana + Bén B.").schedules["night"]
    assert added.layers[0].people == (("ana",), ("ana", "Bén B."))
    assert len(submitted("layer", "0 shop", people="ana").schedules["shop"].layers) == 3
    assert len(submitted("remove-layer", "2 shop").schedules["shop"].layers) == 1
    assert len(submitted("remove-route", "1").routes) == 1
    with pytest.raises(ValueError, match="only person in a layer of shop"):
        submitted("remove-person", "ana")
    with pytest.raises(ValueError, match="already in use"):
        submitted("channel", "", name="Ana", url="json://127.0.0.1:9")


@pytest.mark.parametrize(("rotation", "start"), [("weekly", "2026-12-28"), ("daily", "2027-01-03")])
def test_the_first_rotation_has_begun_and_the_next_in_turn_is_the_backup(rotation, start):
    accounts = [Person(name="Ana", status="password", roles=("admin",), group_roles=())]
    draft = RoutesDraft({}, accounts, datetime(2027, 1, 4, 7, 59, tzinfo=UTC))  # one minute before Monday's handover
    people = {"name-1": "ana", "url-1": "json://127.0.0.1:9", "name-2": "ben", "url-2": "json://127.0.0.1:9"}
    FORMS["start"](draft, "").submit(people | {"invite": "on", "rotation": rotation, "zone": "Europe/Berlin"})
    file = RoutingFile.model_validate(draft.routes)
    assert (file.routes[-1].then, file.schedules["secondary"].backup_of) == (("secondary",), "primary")
    assert str(file.schedules["primary"].layers[0].start) == start
    assert ([each.account for each in file.people.values()], draft.invited) == (["Ana", "ben"], ["ben"])
