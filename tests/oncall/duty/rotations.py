"""A team with saved routes, which edits them as the On call page does."""

import contextlib
from dataclasses import dataclass
from datetime import timedelta

from incident_commander.core.base import get_utc_now
from incident_commander.oncall.duty.overrides import OverrideAsked
from incident_commander.oncall.routes.editor import RoutesEditor
from incident_commander.web.views.on_call.forms import FORMS
from incident_commander.web.views.on_call.forms.fields import RoutesDraft
from tests.clock import get_start_time
from tests.core.access.team import Team, team_in

PATH = "/api/on-call/routes"
PEOPLE = ("ana", "ben", "cleo", "dev")


def layer(*people):
    """A weekly rotation in which the third person is on call, for another five days or so."""
    start = get_start_time() - timedelta(days=15, hours=12)
    return {"time_zone": "UTC", "layers": [{"people": [*people], "start": f"{start:%F}", "handover": f"{start:%H:%M}"}]}


def routes(secondary=None):
    """Cleo is on call. Without a schedule for `secondary`, it is the rotation's own backup."""
    return {
        "people": {name: {"notify": f"json://127.0.0.1:9/{name}"} for name in (*PEOPLE, "eve")},
        "schedules": {"primary": layer(*PEOPLE), "secondary": secondary or {"backup_of": "primary"}},
        "routes": [{"notify": "primary", "then": "secondary"}],
    }


def with_two_rotations():
    return routes(layer(*PEOPLE[1:], PEOPLE[0]))


@dataclass
class Page:
    """The On call page. Each change raises Unconfirmed unless its warnings are `confirmed`."""

    team: Team

    @property
    def routing(self):
        return self.team.commander.notifications.routing

    @property
    def editor(self):
        return RoutesEditor(self.team.commander.database, self.team.commander.notifications)

    def on_call(self, schedule, days=0):
        return " ".join(self.routing.on_call.people_of(schedule, get_utc_now() + timedelta(days)))

    async def draft(self, kind, subject="", **answers):
        draft = RoutesDraft((await self.editor.current()).routes or {}, [], get_utc_now())
        form = FORMS[kind](draft, subject)
        form.submit({each.name: each.value for each in form.fields} | answers)
        return draft

    async def save(self, document, confirmed=()):
        revision = (await self.editor.current()).revision
        await self.editor.replace("Ada", revision, document, confirmed=confirmed)

    async def edit(self, kind, subject="", confirmed=(), **answers):
        await self.save((await self.draft(kind, subject, **answers)).routes, confirmed)

    async def override(self, person, replaces=None, days=(0, 14), schedule="primary", confirmed=()):
        starts_at, ends_at = (get_utc_now() + timedelta(each) for each in days)
        asked = OverrideAsked(schedule=schedule, person=person, replaces=replaces, starts_at=starts_at, ends_at=ends_at)
        return await self.team.commander.overrides.add("Ada", asked, confirmed)


@contextlib.asynccontextmanager
async def page_with(folder, document):
    async with team_in(folder) as team:
        if document:
            (await team.operator.put(PATH, json={"revision": 0, "routes": document})).raise_for_status()
        yield Page(team)
