"""Reads Grafana OnCall's lists, and assembles the organisation from them."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from http import HTTPStatus

from pydantic import JsonValue, RootModel

from incident_commander.alerts.grafana_oncall.integrations import Integration
from incident_commander.oncall.importing import model
from incident_commander.oncall.importing.client import Client, ImportFailed, ImportRefused, Parameters, PartUnreadable

from ..pagination import (
    MAX_PAGES,
    build_endless_list_error,
    quote_path_segment,
    read_if_available,
    read_optional_list,
    read_optional_part,
)
from ..parsing import Shape, identify_entry, parse_response_entries
from ..recent_alerts import READING_ALERTS, read_alert_history
from ..source import COMPARED_PERIOD, ImportProgress, ReportProgress
from . import shapes
from .escalations import convert_escalation_chains, name_step_findings
from .integrations import convert_grafana_integrations
from .people import convert_grafana_teams, convert_grafana_users, select_pageable_users
from .recent_alerts import read_grafana_alerts
from .rules import convert_grafana_routes
from .schedules import convert_grafana_schedule
from .unconverted import list_grafana_omissions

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
    "webhooks": "Reading webhooks",
    "alert_groups": READING_ALERTS,
    "schedules": "Reading schedules",
    "on_call_shifts": "Reading rotations",
    "shift_swaps": "Reading shift swaps",
    "final_shifts": "Reading final schedules",
}
"""What is read, in order. Each entry has an equal share of the progress."""


async def read(client: Client, start: datetime, report: ReportProgress) -> model.Organisation:
    """Read the organisation, with the final shifts from `start` on. Raises ImportFailed."""
    start = start.astimezone(UTC).replace(second=0, microsecond=0)  # the API accepts no seconds
    findings: list[model.ImportFinding] = []
    api = _Api(client, report, findings)
    users = await api.users()
    teams = await read_optional_list(api.all(shapes.GrafanaNamedItem, "teams"), "Teams", findings)
    chains = await api.all(shapes.GrafanaNamedItem, "escalation_chains")
    policies = await api.all(shapes.GrafanaEscalationStep, "escalation_policies")
    findings[:] = name_step_findings(chains, policies, findings)
    notification_rules = await api.notification_rules()
    integrations = await api.all(shapes.GrafanaIntegration, "integrations")
    with_urls = convert_grafana_integrations(integrations)
    routes = await api.all(shapes.GrafanaRoute, "routes")
    webhooks = await read_optional_list(api.all(shapes.GrafanaWebhook, "webhooks"), "Outgoing webhooks", findings)
    findings += list_grafana_omissions(integrations, with_urls, webhooks)
    history = await api.history(integrations, with_urls, routes, start)
    schedules = await api.all(shapes.GrafanaSchedule, "schedules")
    shifts = await api.shifts(schedules)
    recent = {"starting_after": f"{start - _SWAP_HISTORY:%FT%TZ}"}
    swaps = await read_optional_list(api.all(shapes.Swap, "shift_swaps", recent), "Shift swaps", findings)
    final_shifts = await api.final_shifts(schedules, start)

    def assemble() -> model.Organisation:
        people = select_pageable_users(users, policies, final_shifts.values(), findings)
        known = {each.id for each in people}
        escalations = convert_escalation_chains(chains, policies, users, findings)
        return model.Organisation(
            tool=TITLE,
            compared_from=start,
            compared_until=start + COMPARED_PERIOD,
            people=convert_grafana_users(people, notification_rules, findings),
            teams=convert_grafana_teams(teams, people),
            schedules=tuple(
                convert_grafana_schedule(each, shifts, swaps, final_shifts[each.id], known, start, findings)
                for each in schedules
            ),
            escalations=escalations,
            rules=convert_grafana_routes(integrations, with_urls, routes, escalations, findings),
            integrations=with_urls,
            history=history,
            findings=tuple(dict.fromkeys(findings)),
        )

    return await asyncio.to_thread(assemble)


@dataclass(frozen=True, slots=True)
class _Api:
    client: Client
    report: ReportProgress
    findings: list[model.ImportFinding]

    async def all[ShapeT: Shape](
        self, shape: type[ShapeT], resource: str, filters: Parameters | None = None
    ) -> list[ShapeT]:
        """Read a list by page number, because its links use the server's own idea of its address."""
        items: dict[str, JsonValue] = {}
        self._progress(resource, 0)
        for number in range(1, MAX_PAGES + 1):
            parameters = {**(filters or {}), "page": number, "perpage": PAGE_SIZE}
            page = await self.client.get(shapes.GrafanaPage, f"api/v1/{resource}/", parameters)
            items |= {identify_entry(each): each for each in page.results}
            if not page.next:
                return parse_response_entries(shape, items.values(), resource, self.findings)
            self._progress(resource, len(items) / max(page.count, len(items), 1))
        raise build_endless_list_error(resource)

    async def users(self) -> list[shapes.GrafanaUser]:
        try:
            return await self.all(shapes.GrafanaUser, "users")
        except ImportRefused as error:
            if error.status != HTTPStatus.FORBIDDEN:  # which is also the answer to a wrong key
                raise
            advice = "check the key, which must be an API token that an admin created in the settings of OnCall"
            if self.client.key_begins_with("glsa_"):
                advice = (
                    "use an API token that an admin created in the settings of OnCall, because Grafana Cloud's "
                    "service account tokens, which begin with glsa_, are not supported"
                )
            raise ImportFailed(f"{TITLE} did not accept the API key; {advice}") from None

    async def notification_rules(self) -> list[shapes.GrafanaNotificationRule]:
        try:
            return await self.all(shapes.GrafanaNotificationRule, "personal_notification_rules")
        except PartUnreadable as failure:
            problem = f"Notification rules could not be read, because {failure.reason}. Everybody is paged by email."
            advice = "Import again with an OnCall API token instead of a service account token, or edit each person."
            self.findings.append(model.ImportFinding(kind="account", subject=TITLE, problem=problem, advice=advice))
            return []

    async def history(
        self,
        integrations: Sequence[shapes.GrafanaIntegration],
        imported: Mapping[str, Integration],
        routes: Sequence[shapes.GrafanaRoute],
        now: datetime,
    ) -> model.AlertHistory:
        self._progress("alert_groups", 0)
        return await read_alert_history(read_grafana_alerts(self.client, integrations, imported, routes, now))

    async def shifts(self, schedules: Sequence[shapes.GrafanaSchedule]) -> list[shapes.GrafanaShift]:
        shifts = await self.all(shapes.GrafanaShift, "on_call_shifts")
        # The list has no stable order, so a shift can be missing from all of its pages.
        missing = {shift for each in schedules for shift in each.shifts} - {each.id for each in shifts}
        others = []
        for shift_id in sorted(missing):
            request = self.client.get(RootModel[JsonValue], f"api/v1/on_call_shifts/{quote_path_segment(shift_id)}/")
            owners = ", ".join(schedule.title for schedule in schedules if shift_id in schedule.shifts)
            if answer := await read_optional_part(request, f"Shift {shift_id} of {owners}", self.findings):
                others.append(answer.root)
        return shifts + parse_response_entries(shapes.GrafanaShift, others, "on_call_shifts", self.findings)

    async def final_shifts(
        self, schedules: Sequence[shapes.GrafanaSchedule], start: datetime
    ) -> dict[str, tuple[model.ImportedShift, ...] | None]:
        period = {"start_date": f"{start:%FT%H:%M}", "end_date": f"{start + COMPARED_PERIOD:%FT%H:%M}"}
        found: dict[str, tuple[model.ImportedShift, ...] | None] = {}
        for schedule in schedules:
            self._progress("final_shifts", len(found) / len(schedules))
            path = f"api/v1/schedules/{quote_path_segment(schedule.id)}/final_shifts/"
            page = await read_if_available(self.client.get(shapes.GrafanaPage, path, period))  # always a single page
            if page is None:  # the comparison reports it
                found[schedule.id] = None
                continue
            found[schedule.id] = tuple(
                map(_final_shift, parse_response_entries(shapes.FinalShift, page.results, path, self.findings))
            )
        self._progress("final_shifts", 1)
        return found

    def _progress(self, resource: str, share: float) -> None:
        self.report(ImportProgress(_STEPS[resource], (list(_STEPS).index(resource) + share) / len(_STEPS)))


def _final_shift(shift: shapes.FinalShift) -> model.ImportedShift:
    name = shift.user_username or ""
    return model.ImportedShift(person=shift.user_pk, name=name, starts_at=shift.shift_start, ends_at=shift.shift_end)
