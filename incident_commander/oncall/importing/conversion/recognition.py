"""Finds the imported people who are in the routes already. A name alone never makes two people one."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress

from incident_commander.core.oncall.phone_numbers import build_phone_number_key, normalise_number
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.oncall.channels.addresses import BadAddress, parse_contact_address
from incident_commander.oncall.routes.documents import Document

from ..model import ImportedPerson
from .confirmed_pairs import apply_pairs
from .merging import ORIGIN, Merge, convert_to_valid_name, fold_name, list_person_names


def recognise_people(merge: Merge, people: Sequence[ImportedPerson], same_people: Sequence[str]) -> dict[str, str]:
    """Return the name in the routes for each ID whose person is there already. Raises RoutingError for a bad pair.

    The evidence is an earlier import, a pair in `same_people`, an email address or a phone number. Evidence that fits
    several people is ignored.
    """
    earlier = ((person.id, merge.earlier_name("people", merge.origin("person", person.id))) for person in people)
    found = apply_pairs(merge, people, same_people, {old_id: name for old_id, name in earlier if name})
    claimed = set(found.values())
    for person, name in _find_matches(merge, people, found):
        if person.id not in found and name not in claimed:
            found[person.id] = name
            claimed.add(name)
    for old_id, name in found.items():
        if _is_from_another_tool(merge, name):  # such an entry cannot record a second origin
            merge.versions.remember(_join_key(merge, old_id), merge.section("people")[name][ORIGIN])
    return found


def find_namesakes(merge: Merge, people: Iterable[ImportedPerson], known: Mapping[str, str]) -> dict[str, list[str]]:
    """Return the entries that share a name or a contact detail with each person who is not `known`, by the ID."""
    claimed = set(known.values())
    entries = {name: entry for name, entry in merge.section("people").items() if name not in claimed}
    owners = _index_owners({name: _entry_identifiers(name, entry) for name, entry in entries.items()})
    return {
        person.id: sorted({name for key in _user_identifiers(person) for name in owners.get(key, ())})
        for person in people
        if person.id not in known
    }


def collect_person_addresses(person: Document) -> set[str]:
    """Return the phone numbers and email addresses that a person in the routes is paged on, in a comparable form."""
    addresses = set()
    urgent = person.get("urgent") or {}
    contacts = (person, *person.get("then", ()), urgent, *urgent.get("then", ()))
    for entry in (each for contact in contacts for each in contact.get("notify", ())):
        with suppress(BadAddress):
            if (address := parse_contact_address(entry)) and not address.needs_number:
                addresses.add(build_phone_number_key(address.recipient).casefold())
    return addresses


def _find_matches(
    merge: Merge, people: Sequence[ImportedPerson], found: Mapping[str, str]
) -> Iterator[tuple[ImportedPerson, str]]:
    """Yield people with their entries, the strongest evidence first. The caller adds each match to `found`."""
    entries = merge.section("people")
    yield from _match_keys(people, {person.id: _emails(person) for person in people}, _emails_by_entry(entries))
    addresses = {name: collect_person_addresses(entry) for name, entry in entries.items()}
    for person, name in _match_keys(people, {person.id: _phones(person) for person in people}, addresses):
        if not _is_somebody_else(merge, person, name):
            yield person, name
    yield from _find_earlier_joins(merge, people, found)


def _match_keys(
    people: Sequence[ImportedPerson], theirs: Mapping[str, set[str]], ours: Mapping[str, set[str]]
) -> Iterator[tuple[ImportedPerson, str]]:
    """Yield each person and entry who share a key that nobody else has."""
    users, owners = _index_owners(theirs), _index_owners(ours)
    for person in people:
        for key in sorted(theirs[person.id]):
            if len(users[key]) == 1 and len(owners.get(key, ())) == 1:
                yield person, owners[key][0]


def _find_earlier_joins(
    merge: Merge, people: Sequence[ImportedPerson], found: Mapping[str, str]
) -> Iterator[tuple[ImportedPerson, str]]:
    """Yield each person whom an earlier import joined with an entry that came from another tool."""
    entries, versions = merge.section("people"), merge.versions
    foreign = {name: entry[ORIGIN] for name, entry in entries.items() if _is_from_another_tool(merge, name)}
    namesakes = find_namesakes(merge, people, found) if foreign else {}
    for person in (person for person in people if person.id in namesakes):
        if versions.knows(key := _join_key(merge, person.id)):
            yield from ((person, name) for name, origin in foreign.items() if versions.is_as_imported(key, origin))
            continue
        names = [name for name in namesakes[person.id] if name in foreign and _was_joined_by_name(merge, person, name)]
        if len(names) == 1:
            yield person, names[0]


def _was_joined_by_name(merge: Merge, person: ImportedPerson, name: str) -> bool:
    """Return whether version 0.5 took a person for this entry. It then recorded their name, but no separate entry."""
    origin, versions = merge.origin("person", person.id), merge.versions
    contacts = merge.comparable("people", merge.section("people")[name])
    had_own_entry = versions.knows(origin) and not versions.is_as_imported(origin, contacts)
    return versions.knows(f"name of {origin}") and not had_own_entry and not _is_somebody_else(merge, person, name)


def _is_somebody_else(merge: Merge, person: ImportedPerson, name: str) -> bool:
    """Return whether an entry belongs to another user of the tool, or has only other email addresses."""
    entry = merge.section("people")[name]
    ours, theirs = _emails_by_entry({name: entry})[name], _emails(person)
    return merge.is_imported(entry) or bool(ours and theirs and ours.isdisjoint(theirs))


def _is_from_another_tool(merge: Merge, name: str) -> bool:
    entry = merge.section("people")[name]
    return ORIGIN in entry and not merge.is_imported(entry)


def _join_key(merge: Merge, old_id: str) -> str:
    return f"entry of {merge.origin('person', old_id)}"


def _index_owners(keys: Mapping[str, set[str]]) -> dict[str, list[str]]:
    """Return the owners of each key, given the keys of each owner."""
    return group_pairs((key, owner) for owner, own in keys.items() for key in own)


def _emails_by_entry(entries: Mapping[str, Document]) -> dict[str, set[str]]:
    """Return the email addresses among the contacts, the names and the account of each entry."""
    return {
        name: {
            text.casefold()
            for text in (*list_person_names(name, entry), *collect_person_addresses(entry))
            if "@" in text
        }
        for name, entry in entries.items()
    }


def _entry_identifiers(name: str, entry: Document) -> set[str]:
    return {*map(fold_name, list_person_names(name, entry)), *collect_person_addresses(entry)}


def _user_identifiers(person: ImportedPerson) -> set[str]:
    names = (
        person.id,
        person.name,
        convert_to_valid_name(person.name),
        person.email.partition("@")[0],
        *person.aliases,
    )
    return {*map(fold_name, filter(None, names)), *_emails(person), *_phones(person)}


def _emails(person: ImportedPerson) -> set[str]:
    contacts = (*person.contacts, *person.urgent_contacts)
    addresses = (person.email, *(contact.address for contact in contacts if contact.method == "email"))
    return {address.strip().casefold() for address in addresses if "@" in address}


def _phones(person: ImportedPerson) -> set[str]:
    contacts = (*person.contacts, *person.urgent_contacts)
    return {build_phone_number_key(contact.address) for contact in contacts if normalise_number(contact.address)}
