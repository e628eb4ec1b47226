"""Converts Grafana OnCall's users, their notification rules and their teams."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from datetime import timedelta

from incident_commander.oncall.importing import model

from . import shapes
from .escalations import wait_of

_MAX_LISTED_NAMES = 20
_ROLES_WITHOUT_PAGES = ("viewer", "none")
_BY_PHONE = ("notify_by_sms", "notify_by_phone_call")
_BY_PUSH = ("notify_by_mobile_app", "notify_by_mobile_app_critical")
_BY_EMAIL = "notify_by_email"


def pageable(
    users: Sequence[shapes.User],
    policies: Sequence[shapes.Policy],
    final_shifts: Iterable[Sequence[model.Shift] | None],
    findings: list[model.Finding],
) -> list[shapes.User]:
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


def people_of(
    users: Sequence[shapes.User], rules: Sequence[shapes.NotificationRule], findings: list[model.Finding]
) -> tuple[model.Person, ...]:
    """Return the users as people, and report the notification rules that cannot be converted."""
    rules_by_user = defaultdict(list)
    for rule in sorted(rules, key=lambda each: each.position):
        rules_by_user[rule.user_id].append(rule)
    methods = [(user.username, {rule.type for rule in rules_by_user[user.id]}) for user in users]
    if names := [name for name, used in methods if used.intersection(_BY_PHONE)]:
        problem = "Text messages and calls were not imported, because Grafana OnCall's API does not show phone numbers."
        findings.append(_finding(names, problem, "Add each person's phone number on the People tab."))
    if names := [name for name, used in methods if used - {*_BY_PHONE, *_BY_PUSH, _BY_EMAIL, "wait", None}]:
        problem = "Personal notifications in chat apps, such as Slack and Telegram, or by webhook were not imported."
        findings.append(
            _finding(names, problem, "Add a channel URL or a phone number for each person on the People tab.")
        )
    return tuple(
        model.Person(
            id=user.id,
            name=user.username,
            email=user.email or "",
            aliases=(user.slack.user_id,) if user.slack and user.slack.user_id else (),
            contacts=_contacts(user.email or "", rules_by_user[user.id]),
        )
        for user in users
    )


def teams_of(teams: Sequence[shapes.Named], users: Sequence[shapes.User]) -> tuple[model.Team, ...]:
    return tuple(
        model.Team(id=team.id, name=team.title, members=tuple(user.id for user in users if team.id in user.teams))
        for team in teams
    )


def _contacts(email: str, rules: Sequence[shapes.NotificationRule]) -> tuple[model.Contact, ...]:
    """Return a user's contacts. An email takes the place of each notification that cannot be converted."""
    contacts: list[model.Contact] = []
    after = timedelta()
    for rule in rules:
        if rule.type == "wait":
            after += wait_of(rule.duration)
        elif rule.type in _BY_PUSH:
            contacts.append(model.Contact(method="push", after=after))
        elif email:
            contacts.append(model.Contact(method="email", address=email, after=after))
    if email and not any(each.address for each in contacts):
        contacts.insert(0, model.Contact(method="email", address=email))
    return tuple(dict.fromkeys(contacts))


def _finding(names: Sequence[str], problem: str, advice: str) -> model.Finding:
    others = len(names) - _MAX_LISTED_NAMES
    subject = ", ".join(names[:_MAX_LISTED_NAMES]) + (f" and {others:,} more" if others > 0 else "")
    return model.Finding(kind="person", subject=subject, problem=problem, advice=advice)
