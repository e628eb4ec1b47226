"""Fetches the configuration of an Opsgenie account."""

from dataclasses import dataclass, field
from datetime import UTC, datetime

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
from ..parsing import Shape, parse_response_entries, parse_response_object
from ..source import COMPARED_PERIOD, ReportProgress
from . import shapes
from .shapes import OpsgenieEnvelope

USERS_PER_PAGE = 100
_TIMELINE_DAYS = COMPARED_PERIOD.days + 2
"""A timeline starts at the beginning of a local day, so it needs extra days to cover the compared period."""


@dataclass(slots=True)
class OpsgenieAccount:
    """What was read from Opsgenie. Each dictionary is keyed by the ID of a user, team, schedule or escalation.

    Attributes:
        notification_rules: The enabled rules for new alerts, in order.
        contacts: The contacts of the users whose notification rules have no steps.
        routing_rules: The rules in the order in which they apply.
    """

    users: list[shapes.OpsgenieUser] = field(default_factory=list)
    notification_rules: dict[str, list[shapes.OpsgenieNotificationRule]] = field(default_factory=dict)
    contacts: dict[str, list[shapes.OpsgenieContact]] = field(default_factory=dict)
    teams: dict[str, shapes.OpsgenieTeam] = field(default_factory=dict)
    routing_rules: dict[str, list[shapes.RoutingRule]] = field(default_factory=dict)
    schedules: list[shapes.OpsgenieSchedule] = field(default_factory=list)
    overrides: dict[str, list[shapes.OpsgenieOverride] | None] = field(default_factory=dict)
    timelines: dict[str, shapes.OpsgenieTimeline | None] = field(default_factory=dict)
    forwardings: list[shapes.OpsgenieForwarding] = field(default_factory=list)
    escalations: dict[str, shapes.OpsgenieEscalation] = field(default_factory=dict)
    integrations: list[shapes.OpsgenieIntegration] = field(default_factory=list)
    heartbeats: list[shapes.OpsgenieHeartbeat] = field(default_factory=list)
    policies: list[shapes.OpsgeniePolicy] = field(default_factory=list)
    maintenance: list[shapes.OpsgenieMaintenance] = field(default_factory=list)


@dataclass(slots=True)
class OpsgenieFetcher:
    """Reads an account, and adds a finding for each optional resource that is not available. Raises ImportFailed."""

    client: Client
    now: datetime
    findings: list[ImportFinding]
    account: OpsgenieAccount = field(default_factory=OpsgenieAccount)

    async def fetch(self, report: ReportProgress) -> OpsgenieAccount:
        account = self.account
        listing = ImportStage(report, "Reading the account", 0.0, 0.05)
        listing.reached(0, 1)
        account.users = await self._list(shapes.OpsgenieUser, "v2/users", {"limit": USERS_PER_PAGE}, listing)
        account.teams = {each.id: each for each in await self._list(shapes.OpsgenieTeam, "v2/teams")}
        account.schedules = await self._list(shapes.OpsgenieSchedule, "v2/schedules", {"expand": "rotation"})
        escalations = await self._list(shapes.OpsgenieEscalation, "v2/escalations")
        account.escalations = {each.id: each for each in escalations}
        await self._optional_resources()

        users = [each for each in account.users if not each.blocked]
        schedules = [each for each in account.schedules if each.enabled]
        share_of_each = (1.0 - listing.end) / max(1, len(account.teams) + len(schedules) + len(users))
        after_teams = listing.end + share_of_each * len(account.teams)
        after_schedules = min(1.0, after_teams + share_of_each * len(schedules))
        await ImportStage(report, "Reading teams", listing.end, after_teams).read_each(list(account.teams), self._team)
        await ImportStage(report, "Reading schedules", after_teams, after_schedules).read_each(
            schedules, self._schedule
        )
        await ImportStage(report, "Reading people", after_schedules, 1.0).read_each(users, self._user)
        return account

    async def _optional_resources(self) -> None:
        account, findings = self.account, self.findings
        account.forwardings = await read_optional_list(
            self._list(shapes.OpsgenieForwarding, "v2/forwarding-rules"), "Forwarding rules", findings
        )
        account.integrations = await read_optional_list(
            self._list(shapes.OpsgenieIntegration, "v2/integrations"), "Integrations", findings
        )
        account.maintenance = await read_optional_list(
            self._list(shapes.OpsgenieMaintenance, "v1/maintenance", {"type": "non-expired"}),
            "Maintenance periods",
            findings,
        )
        account.heartbeats = await read_optional_list(self._heartbeats(), "Heartbeats", findings)
        await self._policies("alert", {}, "the account")

    async def _heartbeats(self) -> list[shapes.OpsgenieHeartbeat]:
        answer = await self.client.get(OpsgenieEnvelope[shapes.OpsgenieHeartbeats], "v2/heartbeats")
        return parse_response_entries(shapes.OpsgenieHeartbeat, answer.data.heartbeats, "v2/heartbeats", self.findings)

    async def _policies(self, kind: str, owner: Parameters, owner_name: str) -> None:
        request = self._list(shapes.OpsgeniePolicy, f"v2/policies/{kind}", owner)
        policies = await read_optional_list(request, f"{kind.capitalize()} policies of {owner_name}", self.findings)
        self.account.policies.extend(policies)

    async def _team(self, team_id: str) -> None:
        path = f"v2/teams/{quote_path_segment(team_id)}"
        listed = self.account.teams[team_id]
        team = await read_optional_part(
            self._one(shapes.OpsgenieTeam, path), f"Members of {listed.name}", self.findings
        )
        self.account.teams[team_id] = team or listed
        request = self._list(shapes.RoutingRule, f"{path}/routing-rules")
        rules = await read_optional_list(request, f"Routing rules of {listed.name}", self.findings, TAKES_OTHER_ROUTES)
        self.account.routing_rules[team_id] = sorted(rules, key=lambda rule: (rule.is_default, rule.order))
        for kind in ("alert", "notification"):
            await self._policies(kind, {"teamId": team_id}, listed.name)

    async def _schedule(self, schedule: shapes.OpsgenieSchedule) -> None:
        path = f"v2/schedules/{quote_path_segment(schedule.id)}"
        self.account.overrides[schedule.id] = await read_optional_part(
            self._list(shapes.OpsgenieOverride, f"{path}/overrides"),
            f"Overrides of {schedule.name}",
            self.findings,
            KEEPS_EARLIER_IMPORT,
        )
        start = f"{self.now.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"
        period: Parameters = {"date": start, "interval": _TIMELINE_DAYS, "intervalUnit": "days"}
        timeline = await read_if_available(self._one(shapes.OpsgenieTimeline, f"{path}/timeline", period))
        self.account.timelines[schedule.id] = timeline if timeline and not timeline.unread else None

    async def _user(self, user: shapes.OpsgenieUser) -> None:
        path = f"v2/users/{quote_path_segment(user.id)}"
        name = user.full_name or user.username
        request = self._notification_rules(f"{path}/notification-rules")
        rules = await read_optional_list(request, f"Notification rules of {name}", self.findings)
        self.account.notification_rules[user.id] = rules
        if not any(step.enabled for rule in rules for step in rule.steps):
            contacts = self._list(shapes.OpsgenieContact, f"{path}/contacts")
            self.account.contacts[user.id] = await read_optional_list(contacts, f"Contacts of {name}", self.findings)

    async def _notification_rules(self, path: str) -> list[shapes.OpsgenieNotificationRule]:
        listed = await self._list(shapes.OpsgenieNotificationRule, path)
        rules = [
            await self._one(shapes.OpsgenieNotificationRule, f"{path}/{quote_path_segment(rule.id)}")
            for rule in sorted(listed, key=lambda rule: rule.order)
            if rule.enabled and rule.action_type == "create-alert"
        ]
        return [each for each in rules if each]

    async def _one[ShapeT: Shape](
        self, shape: type[ShapeT], path: str, parameters: Parameters | None = None
    ) -> ShapeT | None:
        answer = await self.client.get(OpsgenieEnvelope[dict[str, JsonValue]], path, parameters)
        return parse_response_object(shape, answer.data, path, self.findings)

    async def _list[ShapeT: Shape](
        self, shape: type[ShapeT], path: str, parameters: Parameters | None = None, stage: ImportStage | None = None
    ) -> list[ShapeT]:
        page = await self.client.get(OpsgenieEnvelope[list[JsonValue]], path, parameters)
        listed = list(page.data)
        followed: set[str] = set()
        while page.data and (link := page.paging.next):
            if link in followed or len(followed) >= MAX_PAGES:
                raise build_endless_list_error(path)
            followed.add(link)
            if stage:
                stage.reached(len(listed), page.total_count)
            page = await self.client.get(OpsgenieEnvelope[list[JsonValue]], link)
            listed += page.data
        return parse_response_entries(shape, listed, path, self.findings)
