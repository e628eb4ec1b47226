"""Converts PagerDuty's users, their high-urgency notification rules and their teams."""

from datetime import timedelta

from incident_commander.oncall.importing.model import Contact, Finding, Person, Team

from ..contacts import in_order, phone_number, unusable, without_rules
from . import shapes
from .fetching import Account


def people_of(account: Account, findings: list[Finding]) -> tuple[Person, ...]:
    """Return the users, and add findings about the contacts that were left out."""
    return tuple(_person(user, findings) for user in account.users)


def teams_of(account: Account) -> tuple[Team, ...]:
    """Return the teams with their members."""
    members: dict[str, list[str]] = {}
    for user in account.users:
        for team in user.teams:
            members.setdefault(team.id, []).append(user.id)
    return tuple(Team(id=each.id, name=each.title, members=tuple(members.get(each.id, ()))) for each in account.teams)


def _person(user: shapes.User, findings: list[Finding]) -> Person:
    methods = {each.id: each for each in user.contact_methods if each.address}
    steps = [
        (methods.get(rule.contact_method.id, rule.contact_method), timedelta(minutes=rule.start_delay_in_minutes))
        for rule in user.notification_rules
        if rule.urgency != "low" and rule.contact_method
    ]
    if not steps:
        findings.append(without_rules(user.title))
        steps = [(each, timedelta()) for each in user.contact_methods]
    contacts = []
    for stored, after in steps:
        if contact := _contact(stored, after):
            contacts.append(contact)
        else:
            findings.append(unusable(user.title, stored.kind.removesuffix("_contact_method"), after))
    if not contacts and user.email:
        contacts.append(Contact(method="email", address=user.email))
    return Person(id=user.id, name=user.title, email=user.email, contacts=in_order(contacts))


def _contact(stored: shapes.ContactMethod, after: timedelta) -> Contact | None:
    method = stored.kind.removesuffix("_contact_method")
    if method == "push_notification":
        return Contact(method="push", after=after)
    if method == "email" and stored.address:
        return Contact(method="email", address=stored.address, after=after)
    number = phone_number(str(stored.country_code or 1), stored.address)  # 1 is PagerDuty's default
    if number and method in ("sms", "phone") and not stored.blacklisted:
        return Contact(method="sms" if method == "sms" else "call", address=number, after=after)
    return None
