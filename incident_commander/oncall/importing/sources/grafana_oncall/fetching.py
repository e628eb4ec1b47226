"""Reads Grafana OnCall's lists, and assembles the organisation from them."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from http import HTTPStatus

from pydantic import JsonValue, RootModel

from incident_commander.oncall.importing import model
from incident_commander.oncall.importing.client import Client, ImportFailed, Parameters, Refused

from ..pagination import MAX_PAGES, endless, segment
from ..parsing import ShapeT, all_parsed, id_of
from ..source import COMPARED_PERIOD, Progress, ReportProgress
from . import shapes
from .escalations import escalations_of, prefers_important_rules
from .people import pageable, people_of, teams_of
from .rules import heartbeats_of, rules_of
from .schedules import schedule_of

TITLE = "Grafana OnCall"
PAGE_SIZE = 100
"""The largest page that the API documents."""
_SWAP_HISTORY = timedelta(days=366)
"""How far back to look for swaps that still apply. By default, the API leaves out those that have begun."""
_STEPS = {
    "users": "Reading people",
    "teams": "Reading teams",
    "escalation_chains": "Reading escalation chains",
    "escalation_policies": "Reading escalation chains",
    "personal_notification_rules": "Reading notification rules",
    "integrations": "Reading integrations",
    "routes": "Reading routes",
    "schedules": "Reading schedules",
    "on_call_shifts": "Reading rotations",
    "shift_swaps": "Reading shift swaps",
    "final_shifts": "Reading final schedules",
}
"""What is read, in order. Each entry has an equal share of the progress."""


async def read(client: Client, start: datetime, report: ReportProgress) -> model.Organisation:
    """Read the organisation, with the final shifts from `start` on. Raises ImportFailed."""
    start = start.astimezone(UTC).replace(second=0, microsecond=0)  # the API accepts no seconds
    findings: list[model.Finding] = []
    api = _Api(client, report, findings)
    users = await api.users()
    teams = await api.all(shapes.Named, "teams")
    chains = await api.all(shapes.Named, "escalation_chains")
    policies = await api.all(shapes.Policy, "escalation_policies")
    notification_rules = await api.notification_rules(important=prefers_important_rules(policies))
    integrations = await api.all(shapes.Integration, "integrations")
    routes = await api.all(shapes.Route, "routes")
    schedules = await api.all(shapes.Schedule, "schedules")
    shifts = await api.shifts(schedules)
    swaps = await api.all(shapes.Swap, "shift_swaps", {"starting_after": f"{start - _SWAP_HISTORY:%FT%TZ}"})
    final_shifts = await api.final_shifts(schedules, start)

    def assemble() -> model.Organisation:
        people = pageable(users, policies, final_shifts.values(), findings)
        known = {each.id for each in people}
        return model.Organisation(
            tool=TITLE,
            compared_from=start,
            compared_until=start + COMPARED_PERIOD,
            people=people_of(people, notification_rules, findings),
            teams=teams_of(teams, people),
            schedules=tuple(
                schedule_of(each, shifts, swaps, final_shifts[each.id], known, start, findings) for each in schedules
            ),
            escalations=escalations_of(chains, policies, findings),
            rules=rules_of(integrations, routes, findings),
            heartbeats=heartbeats_of(integrations, findings),
            findings=tuple(dict.fromkeys(findings)),
        )

    return await asyncio.to_thread(assemble)


@dataclass(frozen=True, slots=True)
class _Api:
    client: Client
    report: ReportProgress
    findings: list[model.Finding]

    async def all(self, shape: type[ShapeT], resource: str, filters: Parameters | None = None) -> list[ShapeT]:
        """Read a list by page number, because its links use the server's own idea of its address."""
        items: dict[str, JsonValue] = {}
        self._progress(resource, 0)
        for number in range(1, MAX_PAGES + 1):
            parameters = {**(filters or {}), "page": number, "perpage": PAGE_SIZE}
            page = await self.client.get(shapes.Page, f"api/v1/{resource}/", parameters)
            items |= {id_of(each): each for each in page.results}
            if not page.next:
                return all_parsed(shape, items.values(), resource, self.findings)
            self._progress(resource, len(items) / max(page.count, len(items), 1))
        raise endless(resource)

    async def users(self) -> list[shapes.User]:
        try:
            return await self.all(shapes.User, "users")
        except Refused as error:
            if error.status != HTTPStatus.FORBIDDEN:  # which is also the answer to a wrong key
                raise
            advice = "check the key, which must be an API token that an admin created in the settings of OnCall"
            if self.client.key_begins_with("glsa_"):
                advice = (
                    "use an API token that an admin created in the settings of OnCall, because Grafana Cloud's "
                    "service account tokens, which begin with glsa_, are not supported"
                )
            raise ImportFailed(f"{TITLE} did not accept the API key; {advice}") from None

    async def notification_rules(self, *, important: bool) -> list[shapes.NotificationRule]:
        try:
            filters = {"important": str(important).lower()}
            return await self.all(shapes.NotificationRule, "personal_notification_rules", filters)
        except Refused:
            problem = "This key cannot read personal notification rules, so everybody is paged by email."
            advice = "Import again with an OnCall API token instead of a service account token, or edit each person."
            self.findings.append(model.Finding(kind="account", subject=TITLE, problem=problem, advice=advice))
            return []

    async def shifts(self, schedules: Sequence[shapes.Schedule]) -> list[shapes.Shift]:
        shifts = await self.all(shapes.Shift, "on_call_shifts")
        # The list has no stable order, so a shift can be missing from all of its pages.
        missing = {shift for each in schedules for shift in each.shifts} - {each.id for each in shifts}
        paths = (f"api/v1/on_call_shifts/{segment(each)}/" for each in sorted(missing))
        others = [(await self.client.get(RootModel[JsonValue], each)).root for each in paths]
        return shifts + all_parsed(shapes.Shift, others, "on_call_shifts", self.findings)

    async def final_shifts(
        self, schedules: Sequence[shapes.Schedule], start: datetime
    ) -> dict[str, tuple[model.Shift, ...] | None]:
        period = {"start_date": f"{start:%FT%H:%M}", "end_date": f"{start + COMPARED_PERIOD:%FT%H:%M}"}
        found: dict[str, tuple[model.Shift, ...] | None] = {}
        for schedule in schedules:
            self._progress("final_shifts", len(found) / len(schedules))
            try:
                path = f"api/v1/schedules/{segment(schedule.id)}/final_shifts/"
                page = await self.client.get(shapes.Page, path, period)  # always a single page
            except Refused:  # the comparison reports it
                found[schedule.id] = None
                continue
            found[schedule.id] = tuple(
                map(_final_shift, all_parsed(shapes.FinalShift, page.results, path, self.findings))
            )
        self._progress("final_shifts", 1)
        return found

    def _progress(self, resource: str, share: float) -> None:
        self.report(Progress(_STEPS[resource], (list(_STEPS).index(resource) + share) / len(_STEPS)))


def _final_shift(shift: shapes.FinalShift) -> model.Shift:
    name = shift.user_username or ""
    return model.Shift(person=shift.user_pk, name=name, starts_at=shift.shift_start, ends_at=shift.shift_end)
