"""Converts Opsgenie's users and their notification rules."""

from collections.abc import Iterator
from datetime import timedelta

from incident_commander.oncall.importing.model import ImportedContact, ImportedPerson, ImportFinding

from ..contacts import build_bad_contact_finding, build_no_rules_finding, normalise_imported_phone, sort_unique_contacts
from . import shapes
from .fetching import OpsgenieAccount


def convert_opsgenie_users(account: OpsgenieAccount, findings: list[ImportFinding]) -> tuple[ImportedPerson, ...]:
    """Return the users who can be paged, and add findings about what was left out."""
    findings.extend(
        ImportFinding(
            kind="person",
            subject=user.full_name or user.username,
            problem="Users who are blocked in Opsgenie are not imported.",
            advice="If any of them should be paged, add them on the People tab of the On call page.",
            affects_paging=False,
            left_out=user.id,
        )
        for user in account.users
        if user.blocked
    )
    return tuple(_person(user, account, findings) for user in account.users if not user.blocked)


def _person(user: shapes.OpsgenieUser, account: OpsgenieAccount, findings: list[ImportFinding]) -> ImportedPerson:
    name = user.full_name or user.username
    rules = account.notification_rules[user.id]
    findings.extend(_differences(name, rules))
    steps = [(step.contact, step.send_after.length) for rule in rules for step in rule.steps if step.enabled]
    if not steps:
        findings.append(build_no_rules_finding(name))
        steps = [(each, timedelta()) for each in account.contacts[user.id] if each.status.enabled]
    contacts = []
    for stored, after in steps:
        if contact := _contact(stored, after):
            contacts.append(contact)
        else:
            findings.append(build_bad_contact_finding(name, stored.method, after))
    email_only = (ImportedContact(method="email", address=user.username),)
    return ImportedPerson(
        id=user.id, name=name, email=user.username, contacts=sort_unique_contacts(contacts) or email_only
    )


def _contact(stored: shapes.OpsgenieContact, after: timedelta) -> ImportedContact | None:
    if stored.method == "mobile":
        return ImportedContact(method="push", after=after)
    if stored.method == "email" and stored.to:
        return ImportedContact(method="email", address=stored.to, after=after)
    country_code, separator, national = stored.to.strip().removeprefix("+").partition("-")
    is_split = separator and country_code.isdecimal()
    number = normalise_imported_phone(country_code, national) if is_split else normalise_imported_phone("", stored.to)
    if number and stored.method in ("sms", "voice"):
        return ImportedContact(method="sms" if stored.method == "sms" else "call", address=number, after=after)
    return None


def _differences(name: str, rules: list[shapes.OpsgenieNotificationRule]) -> Iterator[ImportFinding]:
    if len(rules) > 1 or any(rule.criteria.in_effect or rule.time_restriction.type for rule in rules):
        yield ImportFinding(
            kind="person",
            subject=name,
            problem="Their notification rules depend on the alert or the time. "
            "The steps of all these rules now apply to every page.",
            advice="Remove the contacts that they do not want for every page.",
        )
    if any(rule.repeat and rule.repeat.enabled for rule in rules):
        yield ImportFinding(
            kind="person",
            subject=name,
            problem="Their notification rules repeat their steps, and the repetition was not imported.",
            advice="Add later contacts for them, or let the route repeat.",
            affects_paging=False,
        )
