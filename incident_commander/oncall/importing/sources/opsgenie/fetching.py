"""Fetches the configuration of an Opsgenie account."""

from dataclasses import dataclass, field
from datetime import UTC, datetime

from pydantic import JsonValue

from incident_commander.oncall.importing.client import Client, Parameters
from incident_commander.oncall.importing.model import Finding

from ..pagination import MAX_PAGES, Stage, endless, if_available, optional, segment
from ..parsing import ShapeT, all_parsed, parsed
from ..source import COMPARED_PERIOD, ReportProgress
from . import shapes
from .shapes import Answer

USERS_PER_PAGE = 100
_TIMELINE_DAYS = COMPARED_PERIOD.days + 2
"""A timeline starts at the beginning of a local day, so it needs extra days to cover the compared period."""


@dataclass(slots=True)
class Account:
    """What was read from Opsgenie. Each dictionary is keyed by the ID of a user, team, schedule or escalation.

    Attributes:
        notification_rules: The enabled rules for new alerts, in order.
        contacts: The contacts of the users whose notification rules have no steps.
        routing_rules: The rules in the order in which they apply.
    """

    users: list[shapes.User] = field(default_factory=list)
    notification_rules: dict[str, list[shapes.NotificationRule]] = field(default_factory=dict)
    contacts: dict[str, list[shapes.Contact]] = field(default_factory=dict)
    teams: dict[str, shapes.Team] = field(default_factory=dict)
    routing_rules: dict[str, list[shapes.RoutingRule]] = field(default_factory=dict)
    schedules: list[shapes.Schedule] = field(default_factory=list)
    overrides: dict[str, list[shapes.Override]] = field(default_factory=dict)
    timelines: dict[str, shapes.Timeline | None] = field(default_factory=dict)
    forwardings: list[shapes.Forwarding] = field(default_factory=list)
    escalations: dict[str, shapes.Escalation] = field(default_factory=dict)
    integrations: list[shapes.Integration] = field(default_factory=list)
    heartbeats: list[shapes.Heartbeat] = field(default_factory=list)
    policies: list[shapes.Policy] = field(default_factory=list)
    maintenance: list[shapes.Maintenance] = field(default_factory=list)


async def fetch_account(client: Client, now: datetime, report: ReportProgress, findings: list[Finding]) -> Account:
    """Read an account, and add a finding for each optional resource that is not available. Raises ImportFailed."""
    return await _Fetcher(client, now, findings).fetch(report)


@dataclass(slots=True)
class _Fetcher:
    client: Client
    now: datetime
    findings: list[Finding]
    account: Account = field(default_factory=Account)

    async def fetch(self, report: ReportProgress) -> Account:
        account = self.account
        listing = Stage(report, "Reading the account", 0.0, 0.05)
        listing.reached(0, 1)
        account.users = await self._list(shapes.User, "v2/users", {"limit": USERS_PER_PAGE}, listing)
        account.teams = {each.id: each for each in await self._list(shapes.Team, "v2/teams")}
        account.schedules = await self._list(shapes.Schedule, "v2/schedules", {"expand": "rotation"})
        escalations = await self._list(shapes.Escalation, "v2/escalations")
        account.escalations = {each.id: each for each in escalations}
        await self._optional_resources()

        users = [each for each in account.users if not each.blocked]
        schedules = [each for each in account.schedules if each.enabled]
        share_of_each = (1.0 - listing.end) / max(1, len(account.teams) + len(schedules) + len(users))
        after_teams = listing.end + share_of_each * len(account.teams)
        after_schedules = min(1.0, after_teams + share_of_each * len(schedules))
        await Stage(report, "Reading teams", listing.end, after_teams).read_each(list(account.teams), self._team)
        await Stage(report, "Reading schedules", after_teams, after_schedules).read_each(schedules, self._schedule)
        await Stage(report, "Reading people", after_schedules, 1.0).read_each(users, self._user)
        return account

    async def _optional_resources(self) -> None:
        account, findings = self.account, self.findings
        account.forwardings = await optional(
            self._list(shapes.Forwarding, "v2/forwarding-rules"), "Forwarding rules", findings
        )
        account.integrations = await optional(
            self._list(shapes.Integration, "v2/integrations"), "Integrations", findings
        )
        account.maintenance = await optional(
            self._list(shapes.Maintenance, "v1/maintenance", {"type": "non-expired"}),
            "Maintenance periods",
            findings,
        )
        account.heartbeats = await optional(self._heartbeats(), "Heartbeats", findings)
        await self._policies("alert", {})

    async def _heartbeats(self) -> list[shapes.Heartbeat]:
        answer = await self.client.get(Answer[shapes.Heartbeats], "v2/heartbeats")
        return all_parsed(shapes.Heartbeat, answer.data.heartbeats, "v2/heartbeats", self.findings)

    async def _policies(self, kind: str, owner: Parameters) -> None:
        request = self._list(shapes.Policy, f"v2/policies/{kind}", owner)
        policies = await optional(request, f"{kind.capitalize()} policies", self.findings)
        self.account.policies.extend(policies)

    async def _team(self, team_id: str) -> None:
        path = f"v2/teams/{segment(team_id)}"
        self.account.teams[team_id] = await self._one(shapes.Team, path) or self.account.teams[team_id]
        rules = await self._list(shapes.RoutingRule, f"{path}/routing-rules")
        self.account.routing_rules[team_id] = sorted(rules, key=lambda rule: (rule.is_default, rule.order))
        for kind in ("alert", "notification"):
            await self._policies(kind, {"teamId": team_id})

    async def _schedule(self, schedule: shapes.Schedule) -> None:
        path = f"v2/schedules/{segment(schedule.id)}"
        self.account.overrides[schedule.id] = await self._list(shapes.Override, f"{path}/overrides")
        start = f"{self.now.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"
        period: Parameters = {"date": start, "interval": _TIMELINE_DAYS, "intervalUnit": "days"}
        timeline = await if_available(self._one(shapes.Timeline, f"{path}/timeline", period))
        self.account.timelines[schedule.id] = timeline if timeline and not timeline.unread else None

    async def _user(self, user: shapes.User) -> None:
        path = f"v2/users/{segment(user.id)}"
        request = self._notification_rules(f"{path}/notification-rules")
        rules = await optional(request, "Notification rules", self.findings)
        self.account.notification_rules[user.id] = rules
        if not any(step.enabled for rule in rules for step in rule.steps):
            contacts = self._list(shapes.Contact, f"{path}/contacts")
            self.account.contacts[user.id] = await optional(contacts, "Contacts", self.findings)

    async def _notification_rules(self, path: str) -> list[shapes.NotificationRule]:
        listed = await self._list(shapes.NotificationRule, path)
        rules = [
            await self._one(shapes.NotificationRule, f"{path}/{segment(rule.id)}")
            for rule in sorted(listed, key=lambda rule: rule.order)
            if rule.enabled and rule.action_type == "create-alert"
        ]
        return [each for each in rules if each]

    async def _one(self, shape: type[ShapeT], path: str, parameters: Parameters | None = None) -> ShapeT | None:
        answer = await self.client.get(Answer[dict[str, JsonValue]], path, parameters)
        return parsed(shape, answer.data, path, self.findings)

    async def _list(
        self, shape: type[ShapeT], path: str, parameters: Parameters | None = None, stage: Stage | None = None
    ) -> list[ShapeT]:
        page = await self.client.get(Answer[list[JsonValue]], path, parameters)
        listed = list(page.data)
        followed: set[str] = set()
        while page.data and (link := page.paging.next):
            if link in followed or len(followed) >= MAX_PAGES:
                raise endless(path)
            followed.add(link)
            if stage:
                stage.reached(len(listed), page.total_count)
            page = await self.client.get(Answer[list[JsonValue]], link)
            listed += page.data
        return all_parsed(shape, listed, path, self.findings)
