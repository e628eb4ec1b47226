"""No sequence of edits, overrides and invitations changes the current shift or removes a backup unconfirmed."""

from collections import Counter
from datetime import timedelta
from functools import partial
from random import Random

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.oncall.duty.changes import Unconfirmed
from incident_commander.oncall.duty.overrides import BadOverride
from incident_commander.oncall.routes.routing_file import RoutingError

from .rotations import page_with, routes, with_two_rotations

pytestmark = pytest.mark.usefixtures("long_computation")
STEPS = 60


def random_change(page, random):
    """Return a change that takes `confirmed`, and the schedule whose current shift it is meant to change, if any."""
    file, on_call = page.routing.file, page.routing.on_call
    people, person = list(file.people), random.choice(list(file.people))
    rotation = random.choice([name for name, each in file.schedules.items() if each.layers])
    order = list(file.schedules[rotation].layers[0].everybody)
    layer = partial(page.edit, "layer", f"1 {rotation}")
    joined = [*order]
    joined.insert(random.randint(0, len(order)), person)
    begins = random.choice((0, 0, 3, 20))
    days, overridden = (begins, begins + random.choice((2, 9, 16))), random.choice(list(file.schedules))
    override = partial(page.override, person, random.choice((None, *order)), days, overridden)
    changes = [
        partial(page.edit, "person", name=f"new{random.getrandbits(24)}", url="json://127.0.0.1:9"),  # and invite them
        partial(layer, people=", ".join(joined)),
        partial(layer, people=", ".join(random.sample(order, random.randint(min(2, len(order)), len(order))))),
        partial(layer, rotation=random.choice(("daily", "weekly"))),
        partial(layer, start=f"{get_utc_now() - timedelta(random.randint(2, 60)):%F}"),
        partial(page.edit, "route", "1", **{"then-2": random.choice(("secondary", "secondary", person, ""))}),
        partial(page.edit, "person", person, **{"remove-1": "on"}) if random.random() < 0.3 else override,
        partial(page.edit, "remove-person", person) if len(people) > 3 else override,
        partial(undo, page) if len(people) > 5 else override,
        override,
        *(partial(page.team.commander.overrides.remove, "Ada", each.id) for each in on_call.overrides[-1:]),
    ]
    change = random.choice(changes)
    return change, overridden if change is override else ""


async def undo(page, confirmed=()):
    revision = (await page.editor.current()).revision
    await page.editor.undo("Ada", revision, confirmed=confirmed)


def current_shifts(page, asked_for):
    """Who is on call now, apart from the schedule that an override was asked for, and its backup."""
    schedules = page.routing.file.schedules
    return {
        name: page.on_call(name)
        for name, each in schedules.items()
        if not asked_for or asked_for not in (name, each.backup_of)
    }


def times_with_a_backup(page, times):
    """The times at which paging would escalate to somebody else, whom no override replaces by name."""
    routing, found = page.routing, set()
    route = routing.file.routes[-1]
    for at in times:
        running = [each for each in routing.on_call.overrides if each.starts_at <= at < each.ends_at]
        away = {each.replaces for each in running if each.schedule == "primary" and each.person in routing.by_name}
        away -= {each.person for each in running if each.schedule == "secondary"}
        if any(each.name not in away for step in routing.chain(route, at).steps[1:] for each in step):
            found.add(at)
    return found


@pytest.mark.parametrize("seed", [1, 8, *(pytest.param(each, marks=pytest.mark.full) for each in range(2, 8))])
async def test_nothing_changes_the_current_shift_or_removes_a_backup_without_a_confirmation(tmp_path, seed):
    random, outcomes = Random(seed), Counter()
    times = [get_utc_now() + timedelta(hours=hours) for hours in range(1, 8 * 7 * 24, 23)]
    async with page_with(tmp_path, routes() if seed % 2 else with_two_rotations()) as page:
        for step in range(STEPS):
            change, asked_for = random_change(page, random)
            shifts, backed = current_shifts(page, asked_for), times_with_a_backup(page, times)
            warnings = ()
            try:
                await change(confirmed=())
                outcomes["saved"] += 1
            except Unconfirmed as error:
                warnings = error.reasons
            except RoutingError, BadOverride:
                outcomes["refused"] += 1
            assert current_shifts(page, asked_for) == shifts, (step, change)
            assert times_with_a_backup(page, times) >= backed, (step, change)
            if warnings:
                outcomes["confirmed"] += 1
                await change(confirmed=warnings)
            if page.routing.file.schedules["secondary"].backup_of:
                people_of = page.routing.on_call.people_of
                assert all(set(people_of("primary", at)).isdisjoint(people_of("secondary", at)) for at in times)
    assert min(outcomes["saved"], outcomes["confirmed"]) >= 5, outcomes
