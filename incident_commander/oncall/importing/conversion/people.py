"""Converts people, with their other names and the order in which their contacts are paged."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import suppress
from datetime import timedelta
from itertools import pairwise

from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.oncall.channels.addresses import BadAddress, ContactAddress, build_contact_entry
from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.route import MAX_WAIT_MINUTES

from ..model import ImportedContact, ImportedPerson, ImportFinding
from .confirmed_pairs import describe_namesakes
from .merging import MAX_NAMED, ORIGIN, Merge, convert_to_valid_name, fold_name, list_person_names
from .recognition import collect_person_addresses, find_namesakes, recognise_people

MAX_LATER_CONTACTS = 10
"""How many entries a person's `then` list can have."""
MAX_ALIAS_LENGTH = 254
"""The length of the longest email address."""

INVITE_THEM = "To let them sign in, choose or invite an account for each of them on the People tab of the On call page."
_MAX_NAMED_IF_URGENT = 20
_EDIT_THEM = "Edit them on the People tab of the On call page."
_ADD_NUMBERS = "Add their phone numbers on the People tab of the On call page."
_REMARKS = {
    "push": (
        "Push notifications to the app of {tool} cannot be imported, so other contacts take their place for {names}.",
        "Invite them, so that they can turn on push notifications on their Account page.",
        False,
    ),
    "number": (
        "{tool} does not show phone numbers. Calls and texts are skipped until you add a number for {names}.",
        _ADD_NUMBERS,
        True,
    ),
    "email": ("Only an email address is known for {names}. An email may not wake anybody.", _ADD_NUMBERS, True),
    "nothing": ("No phone number or email address is known for {names}, so they cannot be paged.", _EDIT_THEM, True),
    "invalid": ("A phone number or an email address is not valid, and was left out for {names}.", _EDIT_THEM, True),
    "long": (f"Only the first {MAX_LATER_CONTACTS + 1} notifications were imported for {{names}}.", _EDIT_THEM, False),
    "wait": (
        "A wait before the first notification was left out for {names}, so that notification is sent at once.",
        "To keep the wait, add it to the steps that page them, on the Escalation tab of the On call page.",
        False,
    ),
    "kept": (
        "The channels that are saved here were kept for {names}. Their contacts in {tool} may differ.",
        "Check their channels on the People tab of the On call page.",
        False,
    ),
    "aliases": (
        "Some aliases were not imported for {names}, because an alias can grant the permissions of an account.",
        "If a calendar or Slack uses such an alias, add it to the right person on the People tab of the On call page.",
        False,
    ),
    "new": (
        "No account was created or linked for {names}. They can be paged and can acknowledge without one.",
        INVITE_THEM,
        False,
    ),
}
"""For each remark that is made once for everybody concerned: its problem, its advice, and whether it affects paging."""

_Remarks = defaultdict[str, list[str]]


def merge_people(
    merge: Merge, people: Sequence[ImportedPerson], accounts: Sequence[str], same_people: Sequence[str]
) -> dict[str, str]:
    """Add the people who are not in the routes yet, and return everybody's name by their ID in the old tool."""
    section, known = merge.section("people"), recognise_people(merge, people, same_people)
    namesakes = find_namesakes(merge, people, known)
    taken = {fold_name(each) for name, person in section.items() for each in list_person_names(name, person)}
    names = {each.id: known.get(each.id) or _new_name(merge, each) for each in people}
    taken.update(map(fold_name, (*names.values(), *accounts)))
    uses = Counter(key for each in people for key in {fold_name(alias) for alias in _aliases(each)})
    taken.update(key for key, count in uses.items() if count > 1)
    remarks: _Remarks = defaultdict(list)
    for person in people:
        name = names[person.id]
        if person.id in known:
            _update(merge, person, name, remarks)
        else:
            aliases = [each for each in _aliases(person) if fold_name(each) not in taken]
            _add(merge, person, name, aliases, remarks)
        merge.follow_rename("people", merge.origin("person", person.id), name, person.name)
        if name in section and not set(map(fold_name, _logins(person))) <= set(
            map(fold_name, list_person_names(name, section[name]))
        ):
            remarks["aliases"].append(name)
    merge.findings += (
        describe_namesakes(merge.tool, person, names[person.id], namesakes[person.id])
        for person in people
        if namesakes.get(person.id) and names[person.id] in section
    )
    merge.findings += (_finding(merge.tool, key, remarks[key]) for key in _REMARKS if remarks[key])
    return names


def _new_name(merge: Merge, person: ImportedPerson) -> str:
    mailbox = convert_to_valid_name(person.email.partition("@")[0])
    return merge.new_name(person.name, mailbox or "Person", f"({mailbox})" if mailbox else "")


def _add(merge: Merge, person: ImportedPerson, name: str, aliases: list[str], remarks: _Remarks) -> None:
    entry = {"names": aliases, "link_by_name": False, ORIGIN: merge.origin("person", person.id)}
    own: _Remarks = defaultdict(list, new=[name])
    if not merge.put("people", name, entry | _contacts(person, name, own)):
        return
    for remark, names in own.items():
        remarks[remark] += names
    if name != convert_to_valid_name(person.name):
        problem = f"This person is called {name} here, because their name is already in use or is not valid."
        advice = "Check that they are not listed twice on the People tab of the On call page."
        merge.report("person", person.name, problem, advice, affects_paging=False)


def _update(merge: Merge, person: ImportedPerson, name: str, remarks: _Remarks) -> None:
    """Merge the contacts of an imported person. Anybody else keeps theirs. Other names and accounts never change."""
    entry, origin = merge.section("people")[name], merge.origin("person", person.id)
    was_theirs = entry.get(ORIGIN) == origin
    if ORIGIN not in entry or entry[ORIGIN].startswith(merge.origin("person", "")):
        entry[ORIGIN] = origin
    merge.claim(name, origin)
    contacts = _contacts(person, name, defaultdict(list))
    if was_theirs and merge.versions.knows(origin):
        merge.put("people", name, {key: value for key, value in entry.items() if key != "urgent"} | contacts)
    elif not (entry.get("notify") or entry.get("then") or entry.get("urgent") or entry.get("account")):
        entry.update(_contacts(person, name, remarks))
        merge.versions.remember(origin, merge.comparable("people", entry))
        if entry["notify"]:
            merge.overwrites.append(
                f"{name} has no channel, so their contact details would be imported from {merge.tool}."
            )
    elif not collect_person_addresses(contacts) <= collect_person_addresses(entry):
        remarks["kept"].append(name)


def _contacts(person: ImportedPerson, name: str, remarks: _Remarks) -> Document:
    """Return a person's `notify` and `then`, and their `urgent` rules if those differ."""
    ordinary = _timed_addresses(person.contacts, person.email, name, remarks)
    urgent = _timed_addresses(person.urgent_contacts or person.contacts, person.email, name, remarks)
    if all("@" in address for _, address in urgent):
        remarks["email" if urgent else "nothing"].append(name)
    rules = _build_rules(ordinary, name, remarks)
    return rules if urgent == ordinary else rules | {"urgent": _build_rules(urgent, name, remarks)}


def _build_rules(timed: Sequence[tuple[float, str]], name: str, remarks: _Remarks) -> Document:
    """Return `notify` and `then`. The first contact is paged at once, and the others keep their times."""
    groups: dict[float, dict[str, None]] = {}
    for minutes, address in timed:
        groups.setdefault(minutes if minutes > timed[0][0] else 0, {})[address] = None
    later = [
        {"after_minutes": min(round(minutes - before, 2), MAX_WAIT_MINUTES), "notify": list(groups[minutes])}
        for before, minutes in pairwise(groups)
    ]
    if len(later) > MAX_LATER_CONTACTS:
        remarks["long"].append(name)
    if timed and timed[0][0] > 0:
        remarks["wait"].append(name)
    return {"notify": list(groups.get(0, ())), "then": later[:MAX_LATER_CONTACTS]}


def _timed_addresses(
    contacts: Sequence[ImportedContact], email: str, name: str, remarks: _Remarks
) -> list[tuple[float, str]]:
    """Return addresses with their times in minutes. The first phone number takes the place of a push.

    A call or a text without a number stays in its place. If no other address is left, `email` is added.
    """
    without_number: list[tuple[float, str]] = []
    timed: list[tuple[float, str]] = []
    pushed_at: list[float] = []
    for contact in sorted(contacts, key=lambda each: each.after):
        minutes = contact.after / timedelta(minutes=1)
        if contact.method == "push":
            pushed_at.append(minutes)
            continue
        if contact.method != "email" and not contact.address:
            without_number.append((minutes, ContactAddress(contact.method, "").written))
            remarks["number"].append(name)
            continue
        try:
            timed.append((minutes, build_contact_entry(contact.method, contact.address)))
        except BadAddress:
            remarks["invalid"].append(name)
    phone = next((place for place, (_, address) in enumerate(timed) if "@" not in address), None)
    if pushed_at:
        remarks["push"].append(name)
    if pushed_at and phone is not None:
        timed[phone] = (min(pushed_at[0], timed[phone][0]), timed[phone][1])
    if not timed:
        with suppress(BadAddress):  # the report says that this person cannot be paged
            timed.append((0, build_contact_entry("email", email)))
    return sorted((*without_number, *timed), key=lambda each: each[0])


def _logins(person: ImportedPerson) -> list[str]:
    return [each for each in (person.email, *person.aliases) if each]


def _aliases(person: ImportedPerson) -> list[str]:
    names = dict.fromkeys(each.strip() for each in (*_logins(person), person.name))
    return [each for each in names if 0 < len(each) <= MAX_ALIAS_LENGTH and each.isprintable() and "://" not in each]


def _finding(tool: str, remark: str, names: list[str]) -> ImportFinding:
    problem, advice, affects_paging = _REMARKS[remark]
    names = list(dict.fromkeys(names))
    return ImportFinding(
        kind="person",
        subject=names[0] if len(names) == 1 else f"{len(names):,} people",
        problem=problem.format(
            tool=tool, names=format_shortened_list(names, _MAX_NAMED_IF_URGENT if affects_paging else MAX_NAMED)
        ),
        advice=advice,
        affects_paging=affects_paging,
    )
