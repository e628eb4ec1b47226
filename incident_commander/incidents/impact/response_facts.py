"""Extracts from a real incident's ledger events which alerts fired, who was paged, and how the incident ended."""

from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import lru_cache
from operator import attrgetter
from typing import NamedTuple, cast

from incident_commander.core.alert import DECLARED_SOURCE, SEVERITIES, URGENT, Severity, is_worse
from incident_commander.core.oncall.notification import NOTICE_MARK, PAGE_MARK
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.store.repositories.milestones import Milestone
from incident_commander.core.texts.wording import format_as_one_line

MAX_RULES = 10
"""How many alert rules are remembered for an incident. Only the leading one is shown, unless its alerts are moved."""
MAX_REMINDER_DELAY = timedelta(hours=1)
"""How long after a counted page another one is only a reminder. A later one disturbs the recipient again."""


class FiredRule(NamedTuple):
    """An alert rule, with the highest severity and the number of its alerts in one incident."""

    name: str
    source: str
    severity: Severity
    alerts: int


class DeliveredPage(NamedTuple):
    """The first page that reached a recipient in one occurrence of an incident.

    Attributes:
        occurrence: How often the incident had been reopened, or had paged somebody again, before. It is negative for
            the page of an incident that was merged into this one.
        recipient: A person or a shared channel of the routes. It is empty for a channel that gets every message.
    """

    occurrence: int
    recipient: str
    at: datetime


@dataclass(slots=True)
class ResponseFacts:
    """The alerts and pages of one real incident, and what people and the agents did about it.

    Attributes:
        rule_services: The service of each rule's first alert, in lower case. Earlier versions did not store it.
        was_declared: Whether a person opened the incident. Alerts that join it later do not change that.
        was_urgent: Whether the incident has had high or critical severity.
        responder: Who responded first. It is empty if nobody did, or if the sender of the alerts named nobody.
        repeats: How often the incident has paged somebody again after more than MAX_REMINDER_DELAY.
        refired_at: When the alert that last reopened the incident began to fire.
        firing_seconds: The longest time for which the alerts fired in one occurrence.
        has_run_fix: Whether a fix was applied, whatever became of it.
        was_ended_otherwise: Whether a person closed the incident, or an alert ended without its sender saying so.
    """

    rules: list[FiredRule] = field(default_factory=list)
    pages: list[DeliveredPage] = field(default_factory=list)
    rule_services: dict[str, str] = field(default_factory=dict)
    was_declared: bool = False
    was_urgent: bool = False
    responder: str = ""
    reopenings: int = 0
    repeats: int = 0
    refired_at: datetime | None = None
    firing_seconds: float | None = None
    has_run_fix: bool = False
    was_ended_otherwise: bool = False
    is_false_alarm: bool = False

    @property
    def leading_rule(self) -> FiredRule | None:
        """The first of the most severe rules, to which the incident is attributed. A declared incident has none."""
        if self.was_declared:
            return None
        if len(self.rules) == 1:  # the usual case, which is asked for thousands of times
            return self.rules[0]
        return min(self.rules, key=lambda rule: SEVERITIES.index(rule.severity), default=None)

    def add(self, event: Milestone) -> None:
        """Update the facts with the incident's next event."""
        match event.kind:
            case "alert.grouped" if "name" in event.payload:
                self._add_alert(event)
            case "alert.moved":
                name = _read_rule_name(event)
                counted = (rule._replace(alerts=rule.alerts - (rule.name == name)) for rule in self.rules)
                self.rules = [rule for rule in counted if rule.alerts]
            case "alert.resent":
                self.was_urgent |= event.payload.get("severity") in URGENT
            case "incident.edited" if event.payload.get("field") == "severity":
                self.was_urgent |= event.payload["to"] in URGENT
            case "alert.expired":
                self.was_ended_otherwise = True
            case "update.published" if self._is_page(event):
                self._add_pages(event)
            case "action.received":
                self.has_run_fix |= bool(event.payload.get("applied"))
            case "incident.status_changed":
                self._change_status(event)

    def adopt_pages(self, merged: ResponseFacts) -> None:
        """Add the pages of an incident that was merged into this one, as occurrences of their own."""
        lowest = min([0, *(page.occurrence for page in self.pages)])
        highest = max((page.occurrence for page in merged.pages), default=0)
        adopted = (page._replace(occurrence=page.occurrence - highest + lowest - 1) for page in merged.pages)
        self.pages = sorted([*self.pages, *adopted], key=attrgetter("at"))

    def _add_alert(self, event: Milestone) -> None:
        severity, source = cast(Severity, event.payload["severity"]), str(event.payload.get("source", ""))
        self.was_urgent |= severity in URGENT
        if source == DECLARED_SOURCE:
            return
        name = _read_rule_name(event)
        for place, rule in enumerate(self.rules):
            if rule.name == name:
                worst = severity if is_worse(severity, rule.severity) else rule.severity
                self.rules[place] = rule._replace(severity=worst, alerts=rule.alerts + 1)
                return
        if len(self.rules) < MAX_RULES or all(is_worse(severity, rule.severity) for rule in self.rules):
            self.rules.append(FiredRule(name, source, severity, 1))
            self.rule_services[name] = str(event.payload.get("service") or "").lower()

    def _is_page(self, event: Milestone) -> bool:
        """Earlier versions did not mark their pages, so their messages to those on call count in urgent incidents."""
        return PAGE_MARK in event.key or (self.was_urgent and NOTICE_MARK not in event.key)

    def _add_pages(self, event: Milestone) -> None:
        names = (channel.partition(": ") for channel in cast(list[str], event.payload.get("delivered_to", [])))
        recipients = dict.fromkeys(owner if separator else "" for owner, separator, _ in names)
        reached = {page.recipient: page.at for page in self.pages if page.occurrence == self.reopenings + self.repeats}
        if any(event.occurred_at - at > MAX_REMINDER_DELAY for name, at in reached.items() if name in recipients):
            self.repeats += 1
            reached.clear()
        for recipient in recipients:
            if recipient not in reached:
                self.pages.append(DeliveredPage(self.reopenings + self.repeats, recipient, event.occurred_at))

    def _change_status(self, event: Milestone) -> None:
        change = event.payload
        self.is_false_alarm = change.get("closure") == "false_alarm"
        self.was_ended_otherwise |= read_coded_reason(event.kind, change).code == "closed_by_person"
        if "began_at" in change:
            self.reopenings += 1
            self.refired_at = min(datetime.fromisoformat(str(change["began_at"])), event.occurred_at)


def _read_rule_name(event: Milestone) -> str:
    return _mask_name(str(event.payload.get("name", "")))


@lru_cache(maxsize=1024)  # An alert storm repeats a few names thousands of times.
def _mask_name(name: str) -> str:
    """Mask a name, because earlier versions stored it as it was sent."""
    return format_as_one_line(redact_text(name))
