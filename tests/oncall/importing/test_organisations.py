"""Organisations that were designed without sight of the importers keep their shifts, or the report says otherwise.

Run with `-s` to print the figures that docs/development/benchmarks.md publishes.
"""

from datetime import timedelta
from itertools import pairwise
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from incident_commander.alerts.grafana_oncall.integrations import store_integrations
from incident_commander.core.alert import Alert
from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.importing.client import open_import_client
from incident_commander.oncall.importing.comparison import compare_schedule
from incident_commander.oncall.importing.conversion.plan import plan_import
from incident_commander.oncall.importing.sources import grafana_oncall, opsgenie, pagerduty
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.oncall.routes.choosing import choose_routes
from incident_commander.oncall.routes.documents import parse_routes_document
from tests.core.access.team import team_in

from . import organisations
from .organisations import DESIGN_TIME

pytestmark = pytest.mark.usefixtures("long_computation")

END = DESIGN_TIME + timedelta(days=90)
TOOLS = {
    "opsgenie": (opsgenie.SOURCE, organisations.opsgenie),
    "pagerduty": (pagerduty.SOURCE, organisations.pagerduty),
    "grafana-oncall": (grafana_oncall.SOURCE, organisations.grafana_oncall),
}


class Moved:
    """An organisation after its import."""

    def __init__(self, mock, organisation):
        self.mock, self.organisation = mock, organisation
        self.plan = plan_import(organisation, None, DESIGN_TIME)
        self.routes = parse_routes_document(self.plan.routes)
        self.name_of = {each.email.lower(): self.plan.people[each.id] for each in organisation.people}
        self.name_of |= {each.name.lower(): self.plan.schedules.get(each.id) for each in organisation.schedules}
        self.on_call = OnCall(self.routes.schedules, self.routes.people, Path())
        self.on_call.set_overrides(self.plan.overrides)

    def comparison(self, title):
        old = next(each for each in self.organisation.schedules if each.name == title)
        name = self.plan.schedules.get(old.id, title)
        return compare_schedule(old, name, self.plan.people, self.routes, self.plan.overrides, DESIGN_TIME, END)

    def differing_periods(self, name, expected):
        """Return the periods in which the people on call here are not those of the mock's own shifts."""
        turns = self.on_call.turns(name, DESIGN_TIME, END)
        edges = {time for _, start, end in expected for time in (start, end)} | {each.start for each in turns}
        times = sorted(edges | {END})
        differing = []
        for start, end in pairwise(times):
            there = {name for who, begins, ends in expected if begins <= start < ends for name in self.people(who)}
            if there != set(self.on_call.people_of(name, start)):
                differing.append((start, end))
        return differing

    def people(self, who):
        """Return our names for an email address, or for the members of a team that takes a turn."""
        if who.startswith("team:"):
            return self.members([who.removeprefix("team:")])
        return {self.name_of.get(who.lower(), who)}

    def members(self, names):
        return set(self.routes.members(*names))


@pytest.fixture(params=TOOLS)
async def moved(request):
    source, tool = TOOLS[request.param]
    with tool.serve(DESIGN_TIME) as mock:
        async with open_import_client(source.title, mock.url, source.headers(mock.key)) as client:
            organisation = await source.read(client, DESIGN_TIME, lambda progress: None)
    assert {each.method for each in mock.requests} == {"GET"}
    return Moved(mock, organisation)


def test_every_shift_is_identical_or_its_difference_is_reported(moved):
    shifts = identical = 0
    unreported = []
    for title, expected in moved.mock.expected_shifts(DESIGN_TIME, END).items():
        if title not in {each.name for each in moved.organisation.schedules}:
            (finding,) = (each for each in moved.plan.findings if each.subject == title)
            print(title, len(expected), "shifts:", finding.problem)
            continue
        comparison = moved.comparison(title)
        shifts += comparison.shifts
        identical += comparison.identical
        print(title, comparison.identical, "of", comparison.shifts, comparison.not_compared)
        print(*{each.cause or "No cause is given." for each in comparison.differences}, sep="\n")
        if comparison.not_compared:
            continue
        for start, end in moved.differing_periods(comparison.schedule, expected):
            if not any(each.starts_at <= start and end <= each.ends_at for each in comparison.differences):
                unreported.append((title, start, end))
    print(f"{moved.organisation.tool}: {identical} of {shifts} shifts are identical; {len(unreported)} are unreported")
    assert shifts
    assert not unreported


def test_importing_again_changes_nothing_and_keeps_an_own_route_at_any_place(moved):
    first = moved.plan.routes
    own = {"services": ["db"], "notify": [next(iter(first["people"]))]}
    for place in (0, len(first["routes"]) // 2, -1):
        edited = first | {"routes": [*first["routes"][:place], own, *first["routes"][place:]]}
        again = plan_import(moved.organisation, edited, DESIGN_TIME, memory=moved.plan.memory)
        assert (again.routes, again.overwrites) == (edited, ())
        assert not [each for each in again.findings if "your change is kept" in each.problem]


async def test_example_alerts_page_everybody_whom_the_old_tool_pages_first(moved, tmp_path):
    missed, exact = [], 0
    for number, page in enumerate(moved.mock.expected_pages):
        alert = await received(moved, page, tmp_path / str(number))
        routes = choose_routes(moved.routes.routes, RouteCriteria.of(alert), page.at)
        here = moved.members(name for route in routes for name in paged_first(moved, route))
        there = moved.members(moved.name_of.get(each.lower(), each) for each in page.targets)
        exact += here == there
        if here != there:
            print(f"{page.why}: {sorted(there)} there, {sorted(here)} here")
        if not there <= here:
            missed.append(page.why)
    print(f"{moved.organisation.tool}: {exact} alerts page the same people; {len(missed)} leave somebody out")
    assert not missed


def paged_first(moved, route):
    """Return the names in the first step, and those in the second if the import reported that it was split off."""
    escalations = {rule.escalation for rule in moved.organisation.rules if rule.name == route.name}
    names = {escalation.name for escalation in moved.organisation.escalations if escalation.id in escalations}
    split = {finding.subject for finding in moved.plan.findings if "follow each other by one minute" in finding.problem}
    if names & split and route.wait_minutes[0] == 1:
        print("The first step of", route.name, "was split.")
        return (*route.notify, *route.step_names[1])
    return route.notify


async def received(moved, page, folder):
    """Post an example as the report tells its sender to, and return the alert that was stored."""
    key, body, sender = page.key or "k" * 32, page.payload, "sender"
    if page.format == "opsgenie" and "responders" not in body:
        sender = f"{page.team}/{page.integration}"
    path = {"opsgenie": "/v2/alerts", "pagerduty": "/v2/enqueue"}.get(page.format)
    folder.mkdir()
    async with team_in(folder, alert_secrets={sender: key}) as team:
        if path is None:
            link = next(
                row["link"] for row in moved.mock.api.collections["integrations"] if row["name"] == page.integration
            )
            path = urlsplit(link).path
            async with team.commander.database.write() as unit:
                await store_integrations(unit, moved.organisation.integrations)
        headers = {"Authorization": f"{'GenieKey' if page.format == 'opsgenie' else 'Bearer'} {key}"}
        answer = await team.operator.post(path, json=body, headers=headers)
        assert answer.is_success, answer.text
        (incident,) = (await team.operator.get("/api/incidents")).json()["incidents"]
        (stored,) = (await team.operator.get(f"/api/incidents/{incident['id']}")).json()["alerts"]
    return Alert.model_validate(stored["alert"])
