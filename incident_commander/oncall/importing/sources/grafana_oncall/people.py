"""Converts Grafana OnCall's users, their notification rules and their teams."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import timedelta

from incident_commander.core.utilities.grouping import group_by
from incident_commander.oncall.channels.addresses import Method
from incident_commander.oncall.importing import model

from . import shapes

_MAX_LISTED_NAMES = 20
_ROLES_WITHOUT_PAGES = ("viewer", "none")
_BY_CRITICAL_PUSH = "notify_by_mobile_app_critical"
_BY_PUSH = ("notify_by_mobile_app", _BY_CRITICAL_PUSH)
_BY_PHONE: dict[str | None, Method] = {"notify_by_sms": "sms", "notify_by_phone_call": "call"}
_BY_EMAIL = "notify_by_email"


def select_pageable_users(
    users: Sequence[shapes.GrafanaUser],
    policies: Sequence[shapes.GrafanaEscalationStep],
    final_shifts: Iterable[Sequence[model.ImportedShift] | None],
    findings: list[model.ImportFinding],
) -> list[shapes.GrafanaUser]:
    """Return the users whom Grafana OnCall can page.

    It skips viewers unless they have an additional role, which the API does not show. So a viewer is kept if they have
    a shift, or if an escalation chain names them.
    """
    in_use = {shift.person for shifts in final_shifts for shift in shifts or ()}
    in_use.update(
        user for each in policies for user in (*each.persons_to_notify, *each.persons_to_notify_next_each_time)
    )
    viewers = {each.id: each.username for each in users if each.role in _ROLES_WITHOUT_PAGES and each.id not in in_use}
    if viewers:
        problem = "Users with the Viewer role or no role were not imported, because Grafana OnCall does not page them."
        advice = "If any of them should be paged, add them on the People tab."
        findings.append(_finding(list(viewers.values()), problem, advice).updated({"affects_paging": False}))
    return [each for each in users if each.id not in viewers]


def convert_grafana_users(
    users: Sequence[shapes.GrafanaUser],
    rules: Sequence[shapes.GrafanaNotificationRule],
    findings: list[model.ImportFinding],
) -> tuple[model.ImportedPerson, ...]:
    """Return the users as people, and report the notification rules that cannot be converted."""
    rules_by_user = group_by(sorted(rules, key=lambda rule: rule.position), lambda rule: rule.user_id)
    methods = [(user.username, {rule.type for rule in rules_by_user.get(user.id, [])}) for user in users]
    if names := [name for name, used in methods if used - {*_BY_PHONE, *_BY_PUSH, _BY_EMAIL, "wait", None}]:
        problem = "Personal notifications in chat apps, such as Slack and Telegram, or by webhook became emails."
        findings.append(
            _finding(names, problem, "Add a channel URL or a phone number for each person on the People tab.")
        )
    return tuple(
        model.ImportedPerson(
            id=user.id,
            name=user.username,
            email=user.email or "",
            aliases=(user.slack.user_id,) if user.slack and user.slack.user_id else (),
            contacts=_contacts(user.email or "", rules_by_user.get(user.id, []), important=False),
            urgent_contacts=_contacts(user.email or "", rules_by_user.get(user.id, []), important=True),
        )
        for user in users
    )


def convert_grafana_teams(
    teams: Sequence[shapes.GrafanaNamedItem], users: Sequence[shapes.GrafanaUser]
) -> tuple[model.ImportedTeam, ...]:
    return tuple(
        model.ImportedTeam(
            id=team.id, name=team.title, members=tuple(user.id for user in users if team.id in user.teams)
        )
        for team in teams
    )


def _contacts(
    email: str, rules: Sequence[shapes.GrafanaNotificationRule], *, important: bool
) -> tuple[model.ImportedContact, ...]:
    """Return the contacts of a user's important or default rules. Without default rules, a user gets an email."""
    contacts: list[model.ImportedContact] = []
    after = timedelta()
    for rule in (rule for rule in rules if bool(rule.important) == important):
        if rule.type == "wait":
            after += timedelta(seconds=rule.duration or 0)
        else:
            contacts += (contact.updated({"after": after}) for contact in _convert_notification(rule.type, email))
    if email and not contacts and not important:
        contacts.append(model.ImportedContact(method="email", address=email))
    return tuple(dict.fromkeys(contacts))


def _convert_notification(kind: str | None, email: str) -> Iterator[model.ImportedContact]:
    """Yield a notification's contacts. An email replaces one that we cannot send, and a text joins a critical push."""
    if kind in _BY_PHONE:
        yield model.ImportedContact(method=_BY_PHONE[kind])  # the API does not show the number
        return
    if kind in _BY_PUSH:
        yield model.ImportedContact(method="push")
    if kind == _BY_CRITICAL_PUSH:
        yield model.ImportedContact(method="sms")
    if email:
        yield model.ImportedContact(method="email", address=email)


def _finding(names: Sequence[str], problem: str, advice: str) -> model.ImportFinding:
    others = len(names) - _MAX_LISTED_NAMES
    subject = ", ".join(names[:_MAX_LISTED_NAMES]) + (f" and {others:,} more" if others > 0 else "")
    return model.ImportFinding(kind="person", subject=subject, problem=problem, advice=advice)
