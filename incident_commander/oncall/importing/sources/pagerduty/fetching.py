"""Fetches the configuration of a PagerDuty account."""

from collections.abc import Awaitable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from pydantic import JsonValue

from incident_commander.oncall.importing.client import Client, Parameters
from incident_commander.oncall.importing.model import ImportFinding

from ..pagination import (
    KEEPS_EARLIER_IMPORT,
    MAX_PAGES,
    TAKES_OTHER_ROUTES,
    ImportStage,
    build_endless_list_error,
    quote_path_segment,
    read_if_available,
    read_optional_list,
    read_optional_part,
)
from ..parsing import Shape, identify_entry, parse_response_entries, parse_response_object
from ..source import COMPARED_PERIOD, ReportProgress
from . import shapes
from .shapes import PagerDutyEnvelope, PagerDutyPage, PagerDutyReference

ENTRIES_PER_PAGE = 100
OVERRIDES_PERIOD = timedelta(days=365)
"""How far ahead overrides are read. PagerDuty lists them only for a period, and documents no limit for its length."""
_V3_HEADERS = {"Accept": "application/json", "X-Early-Access": "flexible-schedules-early-access"}
"""What PagerDuty's own Go client sends to the v3 API, in place of the media type of v2."""


@dataclass(slots=True)
class PagerDutyAccount:
    """What was read from PagerDuty.

    Attributes:
        overrides: The overrides by the ID of their schedule, or None if they could not be read.
        unread_schedules: The schedules that are listed, but could not be read, by their ID.
        shift_based: Each shift-based schedule with its overrides.
        routers: Each event orchestration with its router.
        event_rules: The rules that change events, by the ID of their orchestration or service, if they could be read.
    """

    users: list[shapes.PagerDutyUser] = field(default_factory=list)
    teams: list[PagerDutyReference] = field(default_factory=list)
    schedules: list[shapes.PagerDutySchedule] = field(default_factory=list)
    overrides: dict[str, list[shapes.PagerDutyScheduleEntry] | None] = field(default_factory=dict)
    unread_schedules: dict[str, PagerDutyReference] = field(default_factory=dict)
    shift_based: list[tuple[shapes.ShiftSchedule, list[shapes.ShiftOverride] | None]] = field(default_factory=list)
    policies: list[shapes.EscalationPolicy] = field(default_factory=list)
    services: list[shapes.PagerDutyService] = field(default_factory=list)
    routers: list[tuple[shapes.Orchestration, shapes.Path]] = field(default_factory=list)
    rulesets: list[tuple[shapes.Ruleset, list[shapes.RulesetRule]]] = field(default_factory=list)
    event_rules: dict[str, shapes.Path] = field(default_factory=dict)
    webhooks: list[shapes.WebhookSubscription] = field(default_factory=list)
    maintenance: list[shapes.MaintenanceWindow] = field(default_factory=list)


@dataclass(slots=True)
class PagerDutyFetcher:
    """Reads an account, and adds a finding for each optional resource that is not available. Raises ImportFailed."""

    client: Client
    now: datetime
    findings: list[ImportFinding]
    account: PagerDutyAccount = field(default_factory=PagerDutyAccount)

    async def fetch(self, report: ReportProgress) -> PagerDutyAccount:
        account, findings = self.account, self.findings
        people = ImportStage(report, "Reading people", 0.0, 0.3)
        people.reached(0, 1)
        included: Parameters = {"include[]": ["contact_methods", "notification_rules"], "total": "true"}
        account.users = await self._list(shapes.PagerDutyUser, "users", included, people)
        account.teams = await read_optional_list(self._list(PagerDutyReference, "teams"), "Teams", findings)

        schedules = await self._list(PagerDutyReference, "schedules")
        layered = await ImportStage(report, "Reading schedules", 0.3, 0.5).read_each(schedules, self._schedule)
        account.schedules = [each for each in layered if each]
        shift_based = self._shift_based_schedules(ImportStage(report, "Reading schedules", 0.5, 0.6))
        account.shift_based = await read_optional_list(shift_based, "Shift-based schedules", findings)

        services = ImportStage(report, "Reading services", 0.6, 0.9)
        services.reached(0, 1)
        strategies = {"include[]": "escalation_rule_assignment_strategies"}
        # Plans without round robin refuse to include the strategies.
        policies = await read_if_available(self._list(shapes.EscalationPolicy, "escalation_policies", strategies))
        account.policies = policies or await self._list(shapes.EscalationPolicy, "escalation_policies")
        account.services = await self._list(shapes.PagerDutyService, "services", {"include[]": "integrations"})
        await services.read_each(account.services, self._service_rules)
        webhooks = self._list(shapes.WebhookSubscription, "webhook_subscriptions")
        account.webhooks = await read_optional_list(
            webhooks, "Outgoing webhooks", findings, "They are not listed here."
        )
        await self._event_rules(ImportStage(report, "Reading event rules", 0.9, 1.0))
        return account

    async def _event_rules(self, stage: ImportStage) -> None:
        windows = self._list(shapes.MaintenanceWindow, "maintenance_windows", {"filter": "open"})
        self.account.maintenance = await read_optional_list(windows, "Maintenance windows", self.findings)
        self.account.rulesets = await read_optional_list(self._rulesets(), "Rulesets", self.findings)
        self.account.routers = await read_optional_list(self._routers(stage), "Event orchestrations", self.findings)

    async def _schedule(self, listed: PagerDutyReference) -> shapes.PagerDutySchedule | None:
        path = f"schedules/{quote_path_segment(listed.id)}"
        # Without the parameter `time_zone`, restrictions are in the schedule's own zone.
        schedule = await self._read_schedule(
            listed, self._one(shapes.PagerDutySchedule, path, self._period(COMPARED_PERIOD))
        )
        if schedule:
            self.account.overrides[listed.id] = await read_optional_part(
                self._overrides(f"{path}/overrides"),
                f"Overrides of {schedule.title}",
                self.findings,
                KEEPS_EARLIER_IMPORT,
            )
        return schedule

    async def _read_schedule[ShapeT: Shape](
        self, listed: PagerDutyReference, request: Awaitable[ShapeT | None]
    ) -> ShapeT | None:
        schedule = await read_optional_part(request, f"Schedule {listed.title}", self.findings, KEEPS_EARLIER_IMPORT)
        if schedule is None:
            self.account.unread_schedules[listed.id] = listed
        else:  # both lists can have the same schedule
            self.account.unread_schedules.pop(listed.id, None)
        return schedule

    async def _overrides(self, path: str) -> list[shapes.PagerDutyScheduleEntry]:
        page = await self._get(PagerDutyPage, path, {**self._period(OVERRIDES_PERIOD), "overflow": "true"})
        return parse_response_entries(shapes.PagerDutyScheduleEntry, page.entries, path, self.findings)

    async def _shift_based_schedules(
        self, stage: ImportStage
    ) -> list[tuple[shapes.ShiftSchedule, list[shapes.ShiftOverride] | None]]:
        listed = await self._list(PagerDutyReference, "v3/schedules")
        layered = self.account.overrides.keys()
        schedules = await stage.read_each([each for each in listed if each.id not in layered], self._shift_based)
        return [each for each in schedules if each]

    async def _shift_based(
        self, listed: PagerDutyReference
    ) -> tuple[shapes.ShiftSchedule, list[shapes.ShiftOverride] | None] | None:
        path = f"v3/schedules/{quote_path_segment(listed.id)}"
        computed = {**self._period(COMPARED_PERIOD), "overflow": "true", "include[]": "final_schedule"}
        schedule = await self._read_schedule(listed, self._one(shapes.ShiftSchedule, path, computed))
        if schedule is None:
            return None
        untruncated = {**self._period(OVERRIDES_PERIOD), "overflow": "true"}
        overrides = self._list(shapes.ShiftOverride, f"{path}/overrides", untruncated)
        return schedule, await read_optional_part(
            overrides, f"Overrides of {schedule.title}", self.findings, KEEPS_EARLIER_IMPORT
        )

    async def _rulesets(self) -> list[tuple[shapes.Ruleset, list[shapes.RulesetRule]]]:
        rulesets = []
        for ruleset in await self._list(shapes.Ruleset, "rulesets"):
            request = self._list(shapes.RulesetRule, f"rulesets/{quote_path_segment(ruleset.id)}/rules")
            rules = await read_optional_list(request, f"Ruleset {ruleset.title}", self.findings, TAKES_OTHER_ROUTES)
            rulesets.append((ruleset, rules))
        return rulesets

    def _period(self, length: timedelta) -> dict[str, str]:
        start = self.now.astimezone(UTC).replace(microsecond=0)
        end = start + length + timedelta(seconds=1 if self.now.microsecond else 0)
        return {"since": f"{start:%Y-%m-%dT%H:%M:%SZ}", "until": f"{end:%Y-%m-%dT%H:%M:%SZ}"}

    async def _service_rules(self, service: shapes.PagerDutyService) -> None:
        await self._read_rules(service, f"event_orchestrations/services/{quote_path_segment(service.id)}")

    async def _read_rules(self, owner: PagerDutyReference, path: str) -> None:
        rules = await read_optional_part(self._one(shapes.Path, path), f"Event rules of {owner.title}", self.findings)
        if rules is not None:
            self.account.event_rules[owner.id] = rules

    async def _routers(self, stage: ImportStage) -> list[tuple[shapes.Orchestration, shapes.Path]]:
        routers = await stage.read_each(await self._list(PagerDutyReference, "event_orchestrations"), self._router)
        return [each for each in routers if each]

    async def _router(self, listed: PagerDutyReference) -> tuple[shapes.Orchestration, shapes.Path] | None:
        path = f"event_orchestrations/{quote_path_segment(listed.id)}"
        subject = f"Event orchestration {listed.title}"
        request = self._one(shapes.Orchestration, path)
        orchestration = await read_optional_part(request, subject, self.findings, TAKES_OTHER_ROUTES)
        await self._read_rules(listed, f"{path}/global")
        rules = self._one(shapes.Path, f"{path}/router")
        router = await read_optional_part(rules, subject, self.findings, TAKES_OTHER_ROUTES)
        return (orchestration, router) if orchestration and router else None

    async def _get[ShapeT: Shape](self, shape: type[ShapeT], path: str, parameters: Parameters | None) -> ShapeT:
        return await self.client.get(shape, path, parameters, _V3_HEADERS if path.startswith("v3/") else None)

    async def _one[ShapeT: Shape](
        self, shape: type[ShapeT], path: str, parameters: Parameters | None = None
    ) -> ShapeT | None:
        return parse_response_object(
            shape, (await self._get(PagerDutyEnvelope, path, parameters)).entry, path, self.findings
        )

    async def _list[ShapeT: Shape](
        self, shape: type[ShapeT], path: str, parameters: Parameters | None = None, stage: ImportStage | None = None
    ) -> list[ShapeT]:
        listed: dict[str, JsonValue] = {}
        offset = 0
        for _ in range(MAX_PAGES):
            position: Parameters = {"limit": ENTRIES_PER_PAGE, "offset": offset}
            page = await self._get(PagerDutyPage, path, {**(parameters or {}), **position})
            has_news = any(identify_entry(each) not in listed for each in page.entries)
            listed.update((identify_entry(each), each) for each in page.entries)
            offset += len(page.entries)
            if stage:
                stage.reached(offset, page.total)
            if not page.more:
                return parse_response_entries(shape, listed.values(), path, self.findings)
            if not has_news:
                break
        raise build_endless_list_error(path)
