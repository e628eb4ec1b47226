"""An edit or an override does what the person meant, and asks before it does anything else."""

import asyncio
import threading
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.oncall.duty.changes import Unconfirmed
from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.oncall.routes import review as routes_review
from incident_commander.oncall.routes.documents import parse_routes_document
from incident_commander.oncall.routes.preview import preview_alert_routes, preview_escalations
from incident_commander.oncall.routes.reloading import RETURNED
from incident_commander.oncall.routes.routing_file import RoutingError
from incident_commander.server.cli.checks.notifications import check_notifications as doctor
from incident_commander.web.setup.saved import WITH_ROUTES, load_saved
from incident_commander.web.ui.on_call.route_rows import build_route_row
from incident_commander.web.views.on_call import overview
from incident_commander.web.views.on_call.forms import FORMS
from incident_commander.web.views.on_call.forms.fields import RoutesDraft
from tests.core.access.team import team_in
from tests.oncall.schedules.teams import routes_file

from .rotations import PATH, PEOPLE, page_with, routes, with_two_rotations
from .test_notices import new_messages

FIRST_ANSWERS = {"zone": "Europe/Berlin", "name-1": "ana", "name-2": "ben"} | {
    f"url-{row}": "json://127.0.0.1:9" for row in (1, 2)
}


@pytest.fixture
async def page(tmp_path):
    async with page_with(tmp_path, routes()) as page:
        yield page


@pytest.fixture
async def old_page(tmp_path):
    async with page_with(tmp_path, with_two_rotations()) as page:
        yield page


async def reasons(change):
    with pytest.raises(Unconfirmed) as raised:
        await change
    return raised.value.reasons


@pytest.mark.parametrize("replaces", ["cleo", None])
async def test_the_backup_is_neither_on_call_nor_away_and_the_person_who_covers_is_told(page, replaces):
    assert [page.on_call("secondary", days) for days in (0, 7, 14)] == ["dev", "ana", "ben"]
    await page.override("dev", replaces, days=(0, 12))
    assert [(page.on_call("primary", days), page.on_call("secondary", days)) for days in (0, 7)] == [("dev", "ana")] * 2
    assert "You are on call for primary from now until" in (await new_messages(page.team))["dev"]
    assert await new_messages(page.team) == {}


async def test_somebody_is_not_the_backup_during_the_part_of_their_holiday_without_a_shift(page):
    await page.override("eve", "dev", days=(0, 12))
    assert (page.on_call("primary"), page.on_call("secondary")) == ("cleo", "ana")


async def test_an_override_cannot_make_the_person_on_call_the_rotations_own_backup(page):
    warned = await reasons(page.override("cleo", schedule="secondary"))
    assert warned[-1] == "The override does not apply while cleo is on call for primary."
    await page.override("cleo", schedule="secondary", confirmed=warned)
    assert (page.on_call("secondary"), page.on_call("secondary", 7)) == ("dev", "cleo")


@pytest.mark.parametrize("rotation", ["nosuch", "secondary"])
def test_a_backup_needs_a_rotation(rotation):
    with pytest.raises(RoutingError, match=r"secondary\.backup_of: .* is not a schedule with 'layers'"):
        parse_routes_document(routes({"backup_of": rotation}))


async def test_an_override_that_spoils_a_separate_backup_is_confirmed_on_the_page_and_a_warning_in_the_api(old_page):
    (doubled,) = await reasons(old_page.override("dev", "cleo", days=(0, 3)))
    assert "dev would be both on call and the backup from now until" in doubled
    (away,) = await reasons(old_page.override("eve", "dev", days=(0, 12)))
    assert "dev would be the backup from now until" in away
    assert (old_page.on_call("primary"), old_page.routing.on_call.overrides) == ("cleo", ())
    asked = {"schedule": "primary", "person": "dev", "ends_at": (get_utc_now() + timedelta(3)).isoformat()}
    added = await old_page.team.operator.post("/api/on-call/overrides", json=asked)
    assert "dev would be both on call and the backup" in added.json()["warnings"][0]
    shown = (await old_page.team.operator.get("/api/on-call")).json()
    assert "dev will be both on call and the backup" in shown["missing_backups"][0]


async def test_two_rotations_are_converted_without_changing_a_shift(old_page):
    draft = await old_page.draft("backup", "primary")
    assert (await old_page.editor.review(draft.routes)).shifts == ()
    await old_page.save(draft.routes)
    await old_page.override("dev", "cleo")
    assert (old_page.on_call("primary"), old_page.on_call("secondary")) == ("dev", "ana")


async def test_a_rotation_without_a_backup_gets_one(tmp_path):
    document = routes() | {"routes": [{"notify": "primary"}]}
    del document["schedules"]["secondary"]
    async with page_with(tmp_path, document) as page:
        await page.edit("backup", "primary")
        assert [step.paged for step in preview_escalations(page.routing, get_utc_now())[0].steps] == [
            ("cleo",),
            ("dev",),
        ]


async def test_people_join_and_leave_without_changing_the_current_turn_and_those_affected_are_told(page):
    await page.edit("remove-person", "ana")
    assert [page.on_call("primary", days) for days in (0, 7, 14)] == ["cleo", "dev", "ben"]
    await new_messages(page.team)
    draft = await page.draft("layer", "1 primary", people="ben, cleo, dev, eve")
    shifts = (await page.editor.review(draft.routes)).shifts
    assert next((each.before, each.after) for each in shifts if each.schedule == "primary") == (("ben",), ("eve",))
    assert shifts[-1].end - get_utc_now() > timedelta(weeks=7)
    await page.save(draft.routes)
    assert [page.on_call("primary", days) for days in (0, 7, 14)] == ["cleo", "dev", "eve"]
    told = await new_messages(page.team)
    assert "You are on call for primary" in told["eve"]
    assert "You are no longer on call for primary" in told["ben"]


async def test_removing_the_person_on_call_needs_a_confirmation_that_names_both_people(page):
    warned = await reasons(page.edit("remove-person", "cleo"))
    assert warned[0] == "dev would be on call for primary immediately, instead of cleo."
    await reasons(page.edit("remove-person", "cleo", confirmed=["Something else that was shown earlier."]))
    await page.edit("remove-person", "cleo", confirmed=warned)
    assert page.on_call("primary") == "dev"


@pytest.mark.parametrize("count_days", ["all", "covered"])
@pytest.mark.parametrize("day", range(7))
def test_the_current_turn_of_a_daily_rotation_on_working_days_goes_on(tmp_path, count_days, day):
    document, now = routes(), datetime(2027, 3, 1 + day, 12, tzinfo=UTC)
    document["schedules"]["primary"]["layers"][0] |= {
        "start": "2027-01-03", "handover": "09:00", "rotation": "daily", "every": 2, "count_days": count_days,
        "hours": ["Mon-Fri 09:00-17:00 UTC"],
    }  # fmt: skip

    def current_turn():
        file = parse_routes_document(document)
        return OnCall(file.schedules, file.people, tmp_path).turns("primary", now, now + timedelta(hours=20))

    before = current_turn()
    form = FORMS["layer"](RoutesDraft(document, [], now), "1 primary")
    form.submit({each.name: each.value for each in form.fields} | {"people": ", ".join(("eve", *PEOPLE))})
    assert current_turn() == before


async def test_a_renamed_schedule_names_the_override_that_it_voids_and_a_program_is_only_warned(page):
    await page.override("ben", "cleo")
    text = (await page.editor.export()).replace("primary", "main")
    preview = (await page.team.operator.post(f"{PATH}/preview", json={"toml": text})).json()
    assert preview["risks"] == []
    assert preview["warnings"][0] == "cleo would be on call for main immediately, instead of ben."
    assert "The override that puts ben on call for primary in place of cleo" in preview["warnings"][1]
    saved = await page.team.operator.post(f"{PATH}/import", json={"revision": 1, "toml": text})
    assert saved.json()["warnings"] == preview["warnings"]


async def test_removing_a_backup_or_a_running_override_needs_a_confirmation(page):
    lost, *_ = await reasons(page.edit("route", "1", **{"then-2": ""}))
    assert "dev would no longer be the backup for cleo" in lost
    added = await page.override("eve", "cleo")
    warned = await reasons(page.team.commander.overrides.remove("Ada", added.id, ()))
    assert warned == ("cleo would be on call for primary immediately, instead of eve.",)


@pytest.mark.parametrize(
    ("route", "says"),
    [
        ({"severities": "high", "notify": []}, "would page nobody for high-severity alerts"),
        ({"severities": "critical", "notify": [], "then": "ana", "take_within_minutes": 1440}, "would delay the first"),
    ],
)
async def test_a_mute_of_high_alerts_and_a_delay_are_confirmed_once(page, route, says):
    document = routes()
    document["routes"].insert(0, route)
    warned = await reasons(page.save(document))
    assert [says in each for each in warned] == [True]
    await page.save(document, warned)
    document["routes"].insert(0, {"services": "shop", "notify": "ben"})
    await page.save(document)


async def test_in_a_new_rotation_warnings_wait_for_working_hours_also_those_of_a_later_team(tmp_path):
    async with page_with(tmp_path, None) as page:
        draft = await page.draft("start", **FIRST_ANSWERS, invite="on", **{"approves-2": ""})
        assert (draft.invited, draft.approvers) == (["ana", "ben"], {"ana"})
        await page.save(draft.routes)
        await page.edit("route", services="db", **{"notify-0": "ben"})

        def paged(severity, at, service="web"):
            moment = datetime.fromisoformat(f"2027-01-{at}+01:00")
            return page.routing.route_for(RouteCriteria(severity, (service,)), moment).notify

        for night in ("04T08:59", "05T03:00", "08T17:00", "09T12:00"):
            assert (paged("medium", night), paged("medium", night, "db")) == ((), ())
            assert (paged("high", night), paged("low", night)) == (("primary",), ("primary",))
        assert (paged("medium", "04T09:00"), paged("medium", "08T16:59", "db")) == (("primary",), ("ben",))
        night = datetime(2027, 1, 5, 2, tzinfo=UTC)
        found = [preview_alert_routes(page.routing, {"severity": each}, night)[0] for each in ("warning", "wakeup")]
        assert [each.waits for each in found] == [True, False]
        assert (
            "these hours, nobody is paged"
            in build_route_row(preview_escalations(page.routing, get_utc_now())[0]).ending
        )


async def test_saved_routes_that_return_when_the_file_is_unset_warn_until_they_are_saved_again(page, tmp_path):
    database, data = page.team.commander.database, page.team.commander.settings.data_dir

    async def started(notify_file):
        async with team_in(data, notify_file=notify_file) as team:
            await team.commander.notifications.routes.look()
            return team.commander.notifications.routes_problem

    saved = await load_saved(database, page.team.commander.settings, WITH_ROUTES)
    assert [await started(each) for each in (None, routes_file(tmp_path), None, None)] == ["", "", RETURNED, RETURNED]
    assert RETURNED in [row.detail for row in await asyncio.to_thread(doctor, saved)]
    await page.edit("keep")
    assert await started(None) == ""


async def test_previews_and_the_overview_are_computed_outside_the_event_loop(page, monkeypatch):
    threads = []

    def watch(module, name):
        original = getattr(module, name)
        monkeypatch.setattr(module, name, lambda *all_: threads.append(threading.current_thread()) or original(*all_))

    watch(routes_review, "compare_routes")
    watch(overview, "describe_missing_backups")
    await page.team.operator.post(f"{PATH}/preview", json={})
    await page.team.operator.get("/api/on-call")
    assert [each is threading.current_thread() for each in threads] == [False, False]


async def test_the_overview_is_read_in_parts(page):
    first, last = [(await page.team.operator.get(f"/api/on-call?limit=3&offset={at}")).json() for at in (0, 3)]
    assert ([each["name"] for each in last["people"]], last["schedules"]) == (["dev", "eve"], [])
    assert (first["next_offset"], "next_offset" in last) == (3, False)
    assert (await page.team.operator.get("/api/on-call?limit=1001")).status_code == 422
