"""Past hours stay with the person who was on call, and those that were not recorded are labelled as estimates."""

import csv
import io
from datetime import timedelta
from unittest.mock import Mock

import pytest

from incident_commander.core.oncall.override import Override
from incident_commander.oncall.duty.shift_record import ShiftRecorder, load_shift_record
from incident_commander.oncall.routes.routing_file import RoutingFile
from tests.web.api.acting import ACTING
from tests.web.api.conftest import served
from tests.web.api.served import Served

from .month import Happening, build_routing, on, store
from .test_tables import CSV, NOVEMBER, after_november, read, visit

pytestmark = pytest.mark.usefixtures("long_computation")

__all__ = ["after_november", "served"]


def build_file(*people: str, schedule: str = "primary", former_names: tuple[str, ...] = ()) -> RoutingFile:
    """Return routes in which these people take turns of one day in UTC. The first has the odd days of November."""
    layer = {"people": people, "rotation": "daily", "start": "2026-10-02", "handover": "00:00"}
    return RoutingFile.model_validate(
        {
            "people": {name: {"notify": [], "names": former_names if name == people[-1] else ()} for name in people},
            "schedules": {schedule: {"time_zone": "UTC", "layers": [layer]}},
            "teams": {"shop": [schedule]},
            "routes": [{"notify": [schedule]}],
        }
    )


async def start_leader(served: Served, day: int, file: RoutingFile | None) -> ShiftRecorder:
    routing = served.operations.notifications.routing = build_routing(served.folder)
    routing.switch_to(file)
    served.operations.teams = {}
    recorder = ShiftRecorder(served.database, routing)
    await record(served, recorder, day)
    return recorder


async def record(served: Served, recorder: ShiftRecorder, day: int, hour: float = 0) -> None:
    served.database.now = Mock(return_value=on(day, hour))
    await recorder.record()


async def read_hours(served: Served, href: str = NOVEMBER) -> dict[str, str]:
    people = (await visit(served, href)).insight_tables.people
    return {name: row["Hours on call"] for name, row in read(people).items()}


@pytest.mark.parametrize("restarts", [False, True])
async def test_a_removed_person_keeps_their_hours_also_in_their_team(served: Served, restarts: bool) -> None:
    recorder = await start_leader(served, 1, build_file("Ana", "Ben"))
    if restarts:
        await start_leader(served, 11, build_file("Ana", "Cleo"))
    else:
        served.operations.notifications.routing.switch_to(build_file("Ana", "Cleo"))
        await record(served, recorder, 11)
    for href in (NOVEMBER, f"{NOVEMBER}&team=shop"):
        assert await read_hours(served, href) == {"Ana": "360", "Ben": "120", "Cleo": "240"}
    assert "estimated" not in (await visit(served)).insight_tables.people_note.lower()


async def test_hours_outlast_an_override_and_a_schedule_and_follow_a_former_name(served: Served) -> None:
    recorder = await start_leader(served, 1, build_file("Ana", "Ben"))
    routing = served.operations.notifications.routing
    period = {"starts_at": on(3, 0), "ends_at": on(4, 0)}
    routing.on_call.set_overrides([Override(id="ovr-1", schedule="primary", person="Ben", by="Ana", **period)])
    await record(served, recorder, 2)
    routing.on_call.set_overrides([])
    await record(served, recorder, 3, 6)
    routing.switch_to(build_file("Ana", "Benjamin", schedule="renamed", former_names=("Ben",)))
    await record(served, recorder, 5)
    assert await read_hours(served) == {"Ana": "354", "Benjamin": "366"}
    routing.switch_to(None)
    await record(served, recorder, 7)
    assert await read_hours(served) == {"Ana": "66", "Ben": "54", "Benjamin": "24"}


async def test_a_new_rotation_has_no_hours_from_before_its_creation(served: Served) -> None:
    recorder = await start_leader(served, 1, None)
    served.operations.notifications.routing.switch_to(build_file("Ana", "Ben"))
    await record(served, recorder, 30, 23.6)
    assert await read_hours(served) == {"Ben": "0.4"}


async def test_hours_before_the_first_record_are_estimated_once_and_labelled(served: Served) -> None:
    await start_leader(served, 11, build_file("Ana", "Ben"))
    await start_leader(served, 11, build_file("Ana", "Cleo"))
    assert await read_hours(served) == {"Ana": "360 (120 estimated)", "Ben": "120 (estimated)", "Cleo": "240"}
    assert "were not recorded" in (await visit(served)).insight_tables.people_note
    sheet = (await served.client.get(f"{CSV}people", headers=ACTING)).content.decode("utf-8-sig")
    estimates = {row["Person"]: row["Hours on call (estimated part)"] for row in csv.DictReader(io.StringIO(sheet))}
    assert {name: float(hours) for name, hours in estimates.items()} == {"Ana": 120, "Ben": 120, "Cleo": 0}
    assert await read_hours(served, "/ops/insights?window=all") == {"Ana": "360", "Cleo": "336"}


async def test_a_downtime_is_estimated_from_where_the_plan_ends(served: Served) -> None:
    await start_leader(served, -24, build_file("Ana", "Ben"))
    await start_leader(served, 21, build_file("Ana", "Cleo"))
    assert await read_hours(served) == {"Ana": "360 (120 estimated)", "Ben": "120", "Cleo": "240 (120 estimated)"}


async def test_a_clock_that_is_set_back_rewrites_nothing_and_changes_add_no_shifts(served: Served) -> None:
    recorder = await start_leader(served, 1, build_file("Ana", "Ben"))
    routing = served.operations.notifications.routing
    for hour in range(5):
        routing.switch_to(build_file("Ana", "Ben"))
        await record(served, recorder, 10, hour)
    async with served.database.read() as unit:
        stored = await load_shift_record(unit, on(1, 0))
    assert [shift.end - shift.start for shift in stored.list_shifts(None, on(1, 0), on(31, 0))] == [timedelta(1)] * 30
    await start_leader(served, 2, build_file("Ana", "Cleo"))
    assert await read_hours(served) == {"Ana": "360", "Ben": "100", "Cleo": "260"}


async def test_removed_recipients_keep_their_nights_and_a_channel_never_becomes_a_person(served: Served) -> None:
    await start_leader(served, 1, build_routing(served.folder).file)
    await store(served.database, Happening.open("A", "db", on(2, 10)).page("Ben", "ops"))
    await start_leader(served, 3, build_file("Ana", "Cleo"))
    people = read((await visit(served)).insight_tables.people)
    assert (sorted(people), people["Ben"]["Night pages"]) == (["Ana", "Ben", "Cleo"], "1")
