"""An import is previewed, saved, repeated and undone, together with its overrides and heartbeats."""

import json
from datetime import timedelta
from unittest.mock import AsyncMock, patch

import pytest

from incident_commander.alerts.heartbeats import find_stopped_heartbeats
from incident_commander.alerts.opsgenie.definitions import build_missed_ping_alert
from incident_commander.alerts.opsgenie.imported_heartbeats import load_heartbeats_by_name, resume_heartbeat
from incident_commander.core.base import get_utc_now
from incident_commander.oncall.duty.notices import send_notices
from incident_commander.oncall.duty.stored_overrides import load_stored_overrides
from incident_commander.oncall.importing import model
from incident_commander.oncall.importing.service import Importer, ImportProposal, read_organisation
from incident_commander.oncall.importing.sources.catalogue import SOURCES
from incident_commander.oncall.routes.editor import Outdated, Unconfirmed
from incident_commander.oncall.routes.routing import RouteCriteria
from incident_commander.web.views.on_call.imports import build_import_report_view, build_last_import_view
from tests.oncall.duty.rotations import page_with, routes

from .mock_api import KEY, MockApi, serving
from .mock_opsgenie import opsgenie

pytestmark = pytest.mark.usefixtures("long_computation")

SCHEDULE = "Payments schedule"


class Move:
    """An installation, and the organisation that it imports."""

    def __init__(self, page, organisation):
        self.page, self.organisation = page, organisation
        self.importer, self.database = Importer(page.editor), page.editor.database
        self.job = page.team.visitor(Authorization="GenieKey the-job")

    def set_overrides(self, *days):
        """Put a person from outside the rotation on call for each of these days in the old tool."""
        midnight = get_utc_now().replace(hour=0, minute=0, second=0, microsecond=0)
        overrides = tuple(
            model.ImportedOverride(
                people=("u3",), starts_at=midnight + timedelta(day), ends_at=midnight + timedelta(day + 1)
            )
            for day in days
        )
        schedule = self.organisation.schedules[0].updated({"overrides": overrides})
        self.organisation = self.organisation.updated({"schedules": (schedule,)})

    async def preview(self, **options):
        proposal, _ = await self.importer.preview(self.organisation, **options)
        return ImportProposal.model_validate_json(proposal.model_dump_json(by_alias=True))  # as the page keeps it

    async def save(self):
        proposal = await self.preview()
        await self.importer.save("Ada", proposal, proposal.report.to_confirm)
        await self.page.team.commander.overrides.load()
        return proposal.report

    async def undo(self):
        await self.page.editor.undo("Ada", (await self.page.editor.current()).revision, confirm=True)

    async def state(self):
        async with self.database.read() as unit:
            overrides = await load_stored_overrides(unit)
        return (await self.page.editor.current()).routes, overrides, await build_last_import_view(self.database)

    async def ping(self):
        (await self.job.get("/v2/heartbeats/backup/ping")).raise_for_status()
        return (await self.job.get("/v2/heartbeats/backup")).json()["data"]


@pytest.fixture
async def move(tmp_path):
    with serving(opsgenie(4)) as api:
        organisation = await read_organisation(
            SOURCES["opsgenie"], KEY, get_utc_now(), lambda _: None, address=api.address
        )
    async with page_with(tmp_path, None) as page:
        yield Move(page, organisation)


async def test_a_preview_proves_the_shifts_and_changes_nothing(move):
    before, report = await move.state(), (await move.preview()).report
    assert report.counts == {"People": 4, "Teams": 1, "Schedules": 2, "Routes": 2, "Overrides": 0, "Heartbeats": 1}
    assert report.proof.is_complete
    assert report.proof.verdict.endswith("shifts of the next 90 days are identical.")
    assert "/v2/heartbeats/backup/ping" in report.text()
    assert await move.state() == before


async def test_similar_differences_are_summarised_and_the_full_report_lists_each(move):
    move.set_overrides(*range(2, 88, 2))  # the mock's final schedule does not have them
    report = (await move.preview()).report
    assert "different" in report.proof.verdict
    (summary,) = build_import_report_view(report).differences
    assert summary.startswith(f"{SCHEDULE} differs in {len(report.proof.all_differences)} periods.")
    assert summary.endswith("in Opsgenie, but Person 3 here.")
    assert all(each in report.text() for each in report.proof.all_differences)


async def test_importing_again_changes_nothing_and_the_report_is_kept(move):
    move.set_overrides(0, 5)
    report, saved = await move.save(), await move.state()
    again = await move.save()
    assert (again.changes, again.to_confirm, await move.state()) == ((), (), saved)
    assert "Nothing would change." in again.text()
    assert await move.importer.last_report() == report.text()


async def test_an_undo_restores_the_earlier_import_and_keeps_what_people_added(move):
    empty = await move.state()
    move.set_overrides(0, 5)  # removing today's override needs a confirmation on any day of the week
    await move.save()
    first_routes, first_overrides, first_import = await move.state()
    move.set_overrides(5, 7)
    move.organisation = move.organisation.updated({"heartbeats": ()})
    proposal = await move.preview()
    assert "Removes 1 imported heartbeat." in proposal.report.changes
    assert not [each for each in proposal.report.to_confirm if "imported" in each]
    with pytest.raises(Unconfirmed):
        await move.importer.save("Ada", proposal, ())
    await move.save()
    own = await move.page.override("Person 3", days=(20, 21), schedule=SCHEDULE, confirmed=None)
    assert len((await move.state())[1]) == 3

    await move.undo()
    document, overrides, last = await move.state()
    assert (document, overrides[:-1], overrides[-1].id, last) == (first_routes, first_overrides, own.id, first_import)
    await move.undo()
    assert await move.state() == (None, overrides[-1:], empty[2])


async def test_local_changes_stay_explain_their_differences_and_are_still_known_after_an_undo(move):
    move.set_overrides(3, 5)
    await move.save()
    await move.page.team.commander.overrides.remove("Ben", (await move.state())[1][0].id)
    current = await move.page.editor.current()
    current.routes["schedules"][SCHEDULE]["layers"][0]["people"][0] = "Person 3"
    await move.page.editor.replace("Ben", current.revision, current.routes, confirm=True)
    report = (await move.preview()).report
    assert (report.changes, report.to_confirm) == ((), ())
    assert "The schedule was edited in Incident Commander." in report.text()

    unchanged, (schedule,) = move.organisation, move.organisation.schedules
    move.organisation = unchanged.updated({"schedules": (schedule.updated({"time_zone": "Asia/Tokyo"}),)})
    report = await move.save()
    assert report.to_confirm[0].startswith(f"Your edit of the schedule {SCHEDULE} would be lost")
    assert len((await move.state())[1]) == 1
    await move.undo()
    move.organisation = unchanged
    assert (await move.preview()).report.changes == ()


async def test_a_removed_override_is_given_as_the_cause_of_its_difference(move):
    move.set_overrides(3)
    (schedule,) = move.organisation.schedules
    (period,) = schedule.overrides
    shift = model.ImportedShift(person="u3", starts_at=period.starts_at, ends_at=period.ends_at)
    move.organisation = move.organisation.updated({"schedules": (schedule.updated({"final_shifts": (shift,)}),)})
    await move.save()
    await move.page.team.commander.overrides.remove("Ben", (await move.state())[1][0].id)
    assert "An imported override was removed in Incident Commander." in (await move.preview()).report.text()


async def test_a_failure_in_the_transaction_changes_nothing(move):
    move.set_overrides(3)
    before = await move.state()
    with (
        patch("incident_commander.oncall.routes.editor.record_manual_change", side_effect=TimeoutError),
        pytest.raises(TimeoutError),
    ):
        await move.save()
    assert await move.state() == before


async def test_a_concurrent_edit_of_the_routes_or_of_an_imported_override_is_detected(move):
    move.set_overrides(3)
    proposal = await move.preview()
    await move.page.save(routes(), confirmed=None)
    with pytest.raises(Outdated):
        await move.importer.save("Ada", proposal, proposal.report.to_confirm)
    await move.save()
    move.set_overrides(3, 5)
    proposal = await move.preview()
    await move.page.team.commander.overrides.remove("Ben", proposal.before.overrides[0].id)
    with pytest.raises(Outdated):
        await move.importer.save("Ada", proposal, proposal.report.to_confirm)


async def test_overrides_past_the_limit_are_reported(move):
    move.set_overrides(9, 3, 6)
    with patch("incident_commander.oncall.duty.stored_overrides.MAX_OVERRIDES", 2):
        report = await move.save()
    assert (report.counts["Overrides"], "left out 1 override" in report.text()) == (2, True)


async def test_saving_sends_no_notice_but_a_later_handover_does(move):
    notifications = move.page.editor.notifications
    with patch.object(notifications, "tell", AsyncMock()) as tell:
        for days in ((), (0, 1)):
            move.set_overrides(*days)
            await move.save()
            await send_notices(move.database, notifications)
        assert (move.page.on_call(SCHEDULE), tell.await_count) == ("Person 3", 0)
        await send_notices(move.database, notifications, get_utc_now() + timedelta(days=3))
    # On some days of the week, the schedule of the next person on call has a handover in that time too.
    subjects = [subject for call in tell.await_args_list for subject in call.args[2].split("; ")]
    assert subjects.count(f"You are now on call for {SCHEDULE}") == 1
    assert subjects.count(f"You are no longer on call for {SCHEDULE}") == 1


def disable_heartbeats(move):
    disabled = [heartbeat.updated({"is_enabled": False}) for heartbeat in move.organisation.heartbeats]
    move.organisation = move.organisation.updated({"heartbeats": tuple(disabled)})


async def test_a_heartbeat_is_monitored_from_its_first_ping_even_if_it_is_imported_again(move):
    await move.save()
    pinged = await move.ping()
    assert (pinged["enabled"], pinged["interval"], pinged["intervalUnit"]) == (True, 25, "hours")
    move.organisation = move.organisation.updated({"heartbeats": ()})
    assert "It stays active here" in (await move.save()).text()
    async with move.database.read() as unit:
        assert not await find_stopped_heartbeats(unit, get_utc_now() + timedelta(hours=24))
        assert len(await find_stopped_heartbeats(unit, get_utc_now() + timedelta(hours=26))) == 1


async def test_a_disabled_heartbeat_is_paused_until_it_is_resumed_and_then_alerts_its_team(move):
    disable_heartbeats(move)
    await move.page.save(routes(), confirmed=None)
    await move.save()
    assert "Waiting for its first ping" in (await move.state())[2].heartbeats[0].status
    pinged = await move.ping()
    assert (pinged["enabled"], pinged["interval"], pinged["intervalUnit"]) == (False, 25, "hours")
    (row,) = (await move.state())[2].heartbeats
    async with move.database.write() as unit:
        await resume_heartbeat(unit, row.fingerprint, 90, "Ada", get_utc_now())
        (heartbeat,) = (await load_heartbeats_by_name(unit))["backup"]
    change = (await move.page.team.operator.get("/api/on-call")).json()["changes"][0]
    assert (change["title"], change["detail"]) == ("Ada resumed a heartbeat", "backup")
    criteria = RouteCriteria.of(build_missed_ping_alert(heartbeat, get_utc_now()))
    assert move.page.routing.route_for(criteria, get_utc_now()).notify == (SCHEDULE,)
    assert (await move.save()).changes == ()
    effects = (await move.page.editor.review_undo()).sentences
    assert [each for each in effects if "heartbeat" in each] == ["Keeps 1 active heartbeat."]
    await move.undo()
    pinged = await move.ping()
    assert (pinged["enabled"], pinged["interval"]) == (True, 90)


async def test_an_undo_removes_a_paused_heartbeat_and_an_import_leaves_an_active_one_alone(move):
    disable_heartbeats(move)
    await move.save()
    await move.ping()
    await move.undo()
    assert (await move.job.get("/v2/heartbeats")).json()["data"] == {"heartbeats": []}
    await move.ping()
    assert "already active here" in (await move.save()).text()
    pinged = await move.ping()
    assert (pinged["enabled"], "interval" in pinged) == (True, False)


async def test_people_are_linked_to_accounts_only_on_request(move):
    assert '"account"' not in json.dumps((await move.preview()).routes)
    proposal = await move.preview(invite=True)
    assert (len(proposal.invited), proposal.routes["people"]["Person 0"]["account"]) == (4, "Person 0")
    assert "No account was created" not in proposal.report.text()


async def test_a_calendar_is_fetched_only_after_saving_and_its_address_is_not_reported(move):
    with serving(MockApi("")) as calendar:
        schedule = model.ImportedSchedule(
            id="s2", name="Support", time_zone="UTC", ical=f"{calendar.address}/s3cret.ics"
        )
        move.organisation = move.organisation.updated({"schedules": (*move.organisation.schedules, schedule)})
        report = (await move.preview()).report
        assert (calendar.requests, "s3cret" in report.text(), report.proof.is_complete) == ([], False, False)
        assert report.proof.not_compared[0].startswith("Support was not compared.")
        await move.save()
        assert calendar.requests
        assert (await move.preview()).report.changes == ()
