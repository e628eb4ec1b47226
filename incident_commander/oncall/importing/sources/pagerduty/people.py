"""Converts PagerDuty's users, their notification rules and their teams."""

from collections.abc import Sequence
from datetime import timedelta

from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.oncall.importing.model import ImportedContact, ImportedPerson, ImportedTeam, ImportFinding

from ..contacts import build_bad_contact_finding, build_no_rules_finding, normalise_imported_phone, sort_unique_contacts
from . import shapes
from .fetching import PagerDutyAccount


def convert_pagerduty_users(account: PagerDutyAccount, findings: list[ImportFinding]) -> tuple[ImportedPerson, ...]:
    """Return the users, and add findings about the contacts that were left out."""
    return tuple(_person(user, findings) for user in account.users)


def convert_pagerduty_teams(account: PagerDutyAccount) -> tuple[ImportedTeam, ...]:
    """Return the teams with their members."""
    members = group_pairs((team.id, user.id) for user in account.users for team in user.teams)
    return tuple(
        ImportedTeam(id=each.id, name=each.title, members=tuple(members.get(each.id, ()))) for each in account.teams
    )


def _person(user: shapes.PagerDutyUser, findings: list[ImportFinding]) -> ImportedPerson:
    steps = _list_notifications(user, is_urgent=True)
    if not steps:
        findings.append(build_no_rules_finding(user.title))
        steps = [(each, timedelta()) for each in user.contact_methods]
    urgent = _convert_notifications(user, steps, findings)
    if not urgent and user.email:
        urgent = (ImportedContact(method="email", address=user.email),)
    ordinary = _convert_notifications(user, _list_notifications(user, is_urgent=False), findings)
    return ImportedPerson(
        id=user.id, name=user.title, email=user.email, contacts=ordinary or urgent, urgent_contacts=urgent
    )


def _list_notifications(user: shapes.PagerDutyUser, *, is_urgent: bool) -> list[tuple[shapes.ContactMethod, timedelta]]:
    methods = {method.id: method for method in user.contact_methods if method.address}
    return [
        (methods.get(rule.contact_method.id, rule.contact_method), timedelta(minutes=rule.start_delay_in_minutes))
        for rule in user.notification_rules
        if (rule.urgency != "low") == is_urgent and rule.contact_method
    ]


def _convert_notifications(
    user: shapes.PagerDutyUser, steps: Sequence[tuple[shapes.ContactMethod, timedelta]], findings: list[ImportFinding]
) -> tuple[ImportedContact, ...]:
    contacts = []
    for stored, after in steps:
        if contact := _contact(stored, after):
            contacts.append(contact)
        else:
            findings.append(build_bad_contact_finding(user.title, stored.kind.removesuffix("_contact_method"), after))
    return sort_unique_contacts(contacts)


def _contact(stored: shapes.ContactMethod, after: timedelta) -> ImportedContact | None:
    method = stored.kind.removesuffix("_contact_method")
    if method == "push_notification":
        return ImportedContact(method="push", after=after)
    if method == "email" and stored.address:
        return ImportedContact(method="email", address=stored.address, after=after)
    number = normalise_imported_phone(str(stored.country_code or 1), stored.address)  # 1 is PagerDuty's default
    if number and method in ("sms", "phone") and not stored.blacklisted:
        return ImportedContact(method="sms" if method == "sms" else "call", address=number, after=after)
    return None
