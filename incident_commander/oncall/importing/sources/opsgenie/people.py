"""Converts Opsgenie's users and their notification rules."""

from collections.abc import Iterator
from datetime import timedelta

from incident_commander.oncall.importing.model import Contact, Finding, Person

from ..contacts import in_order, phone_number, unusable, without_rules
from . import shapes
from .fetching import Account


def people_of(account: Account, findings: list[Finding]) -> tuple[Person, ...]:
    """Return the users who can be paged, and add findings about what was left out."""
    findings.extend(
        Finding(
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


def _person(user: shapes.User, account: Account, findings: list[Finding]) -> Person:
    name = user.full_name or user.username
    rules = account.notification_rules[user.id]
    findings.extend(_differences(name, rules))
    steps = [(step.contact, step.send_after.length) for rule in rules for step in rule.steps if step.enabled]
    if not steps:
        findings.append(without_rules(name))
        steps = [(each, timedelta()) for each in account.contacts[user.id] if each.status.enabled]
    contacts = []
    for stored, after in steps:
        if contact := _contact(stored, after):
            contacts.append(contact)
        else:
            findings.append(unusable(name, stored.method, after))
    email_only = (Contact(method="email", address=user.username),)
    return Person(id=user.id, name=name, email=user.username, contacts=in_order(contacts) or email_only)


def _contact(stored: shapes.Contact, after: timedelta) -> Contact | None:
    if stored.method == "mobile":
        return Contact(method="push", after=after)
    if stored.method == "email" and stored.to:
        return Contact(method="email", address=stored.to, after=after)
    country_code, separator, national = stored.to.strip().removeprefix("+").partition("-")
    is_split = separator and country_code.isdecimal()
    number = phone_number(country_code, national) if is_split else phone_number("", stored.to)
    if number and stored.method in ("sms", "voice"):
        return Contact(method="sms" if stored.method == "sms" else "call", address=number, after=after)
    return None


def _differences(name: str, rules: list[shapes.NotificationRule]) -> Iterator[Finding]:
    if len(rules) > 1 or any(rule.criteria.in_effect or rule.time_restriction.type for rule in rules):
        yield Finding(
            kind="person",
            subject=name,
            problem="Their notification rules depend on the alert or the time. "
            "The steps of all these rules now apply to every page.",
            advice="Remove the contacts that they do not want for every page.",
        )
    if any(rule.repeat and rule.repeat.enabled for rule in rules):
        yield Finding(
            kind="person",
            subject=name,
            problem="Their notification rules repeat their steps, and the repetition was not imported.",
            advice="Add later contacts for them, or let the route repeat.",
            affects_paging=False,
        )
