"""Reports the PagerDuty objects and settings that have no counterpart in an import."""

from collections.abc import Iterator

from incident_commander.oncall.importing.model import ImportFinding

from ..missing import build_email_finding, build_webhook_finding
from . import shapes
from .fetching import OVERRIDES_PERIOD, PagerDutyAccount


def list_pagerduty_omissions(account: PagerDutyAccount) -> Iterator[ImportFinding]:
    """Yield findings for event rules, maintenance windows and the settings of services."""
    if account.schedules or account.shift_based:
        yield ImportFinding(
            kind="account",
            subject="Overrides",
            problem=f"Overrides that start more than {OVERRIDES_PERIOD.days} days from now were not read.",
            advice="If you have any, add them yourself.",
            affects_paging=False,
        )
    for owner in _owners_of_changing_rules(account):
        yield ImportFinding(
            kind="rule",
            subject=owner,
            problem="The event rules that change or suppress its events were not imported.",
            advice="Make the changes in the sender, or add routes and mutes with the same conditions.",
        )
    for window in account.maintenance:
        services = ", ".join(each.title for each in window.services)
        yield ImportFinding(
            kind="rule",
            subject=window.description or window.title,
            problem=f"This maintenance window was not imported, so alerts of {services} page people during it.",
            advice="Add a silence for the same period.",
        )
    yield from (build_webhook_finding(hook.description or hook.title) for hook in account.webhooks if hook.active)
    for service in account.services:
        if any(sender.type.startswith("generic_email") for sender in service.integrations):
            yield build_email_finding(service.title)
        for problem, advice in _differences(service):
            yield ImportFinding(kind="rule", subject=service.title, problem=problem, advice=advice)


def _owners_of_changing_rules(account: PagerDutyAccount) -> Iterator[str]:
    for owner in (*(orchestration for orchestration, _ in account.routers), *account.services):
        path = account.event_rules.get(owner.id, shapes.Path())
        if path.rules or path.changes_events:
            yield owner.title
    for ruleset, rules in account.rulesets:
        if any(each.actions.changes_event for each in rules if not each.disabled):
            yield ruleset.title


def _differences(service: shapes.PagerDutyService) -> Iterator[tuple[str, str]]:
    if service.status == "disabled":
        yield (
            "This service is disabled in PagerDuty, so events with its routing keys notify nobody here either.",
            "If you still need it, enable it in PagerDuty and import again.",
        )
        return
    if service.scheduled_actions:
        yield (
            "PagerDuty raises the urgency of open incidents when the support hours begin, which was not imported.",
            "Review the open incidents at the start of the day.",
        )
    if service.auto_resolve_timeout:
        yield (
            "The timeout after which PagerDuty resolves an incident by itself was not imported.",
            "Make sure that the senders resolve their alerts, and that people close the incidents they acknowledge.",
        )
