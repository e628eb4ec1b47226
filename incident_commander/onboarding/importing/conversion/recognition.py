"""Finds the imported people who are in the routes already."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress

from ....paging.channels.addresses import BadAddress, address_in, normalised_recipient
from ....paging.routes.documents import Document
from ..model import Person
from .merging import ORIGIN, Merge, folded, names_of, readable


def recognised(merge: Merge, people: Sequence[Person]) -> dict[str, str]:
    """Return the name in the routes for each ID whose person is there already.

    The evidence is tried from the strongest to the weakest. Evidence that fits several people is ignored.
    """
    existing = merge.section("people")
    earlier = ((each.id, merge.earlier_name("people", merge.origin("person", each.id))) for each in people)
    found = {old_id: name for old_id, name in earlier if name}
    owners = _only_owners({name: _identifiers(name, each) for name, each in existing.items()})
    claimed = set(found.values())
    by_id = {each.id: each for each in people}
    evidence: tuple[Callable[[Person], Iterable[str]], ...] = (_emails, _phones, _aliases, _names)
    for keys_of in evidence:
        for key, old_id in _only_owners({each.id: keys_of(each) for each in people}).items():
            name = owners.get(key)
            if name is None or old_id in found or name in claimed:
                continue
            if keys_of is _emails or not _is_somebody_else(merge, by_id[old_id], name):
                found[old_id] = name
                claimed.add(name)
    return found


def addresses_of(person: Document) -> set[str]:
    """Return the phone numbers and email addresses that a person in the routes is paged on."""
    addresses = set()
    for entry in (each for contact in (person, *person.get("then", ())) for each in contact.get("notify", ())):
        with suppress(BadAddress):
            if address := address_in(entry):
                addresses.add(address.recipient)
    return addresses


def _is_somebody_else(merge: Merge, person: Person, name: str) -> bool:
    """Return whether an entry belongs to another user of the tool, or has only other email addresses."""
    entry = merge.section("people")[name]
    ours = {folded(each) for each in _identifiers(name, entry) if "@" in each}
    theirs = set(map(folded, _emails(person)))
    is_other_user = entry.get(ORIGIN, "").startswith(merge.origin("person", ""))
    return is_other_user or bool(ours and theirs and ours.isdisjoint(theirs))


def _only_owners(keys: Mapping[str, Iterable[str]]) -> dict[str, str]:
    """Return the owner of each key that has only one."""
    owners: defaultdict[str, set[str]] = defaultdict(set)
    for owner, own in keys.items():
        for key in filter(None, own):
            owners[folded(key)].add(owner)
    return {key: each.pop() for key, each in owners.items() if len(each) == 1}


def _identifiers(name: str, person: Document) -> list[str]:
    return [*names_of(name, person), *addresses_of(person)]


def _emails(person: Person) -> list[str]:
    addresses = (person.email, *(each.address for each in person.contacts if each.method == "email"))
    return [each for each in addresses if each]


def _phones(person: Person) -> Iterator[str]:
    for contact in person.contacts:
        with suppress(BadAddress):
            yield normalised_recipient("sms", contact.address)


def _aliases(person: Person) -> list[str]:
    return [*person.aliases]


def _names(person: Person) -> list[str]:
    return [person.name, readable(person.name), person.email.partition("@")[0]]
