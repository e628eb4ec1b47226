"""Applies an admin's confirmation that a user of the old tool and a person in the routes are the same person."""

from collections.abc import Mapping, Sequence

from incident_commander.core.files.toml_text import suggest_similar_word
from incident_commander.oncall.routes.routing_file import RoutingError

from ..model import ImportedPerson, ImportFinding
from .merging import MAX_NAMED, Merge, fold_name

_HOW_TO_CONFIRM = (
    "If they are two people, no action is needed. If they are one, import again and enter the pair under "
    "“Same people” in the form, or pass it to the command with --same-person."
)
_MAX_QUOTED_CHARACTERS = 100


def apply_pairs(
    merge: Merge, people: Sequence[ImportedPerson], pairs: Sequence[str], earlier: Mapping[str, str]
) -> dict[str, str]:
    """Return `earlier`, the name in the routes for each ID, with the pairs `USER=PERSON` added. Raises RoutingError.

    If an earlier import has given the user an entry of their own, the person replaces that entry.
    """
    confirmed: dict[str, str] = {}
    for pair in pairs:
        user, name = _read_pair(merge, people, pair)
        if user.id in confirmed:
            raise RoutingError(f"the user {user.name!r} is in two pairs; remove one of them")
        confirmed[user.id] = name
    found = {**earlier, **confirmed}
    for old_id, name in confirmed.items():
        if any(name == other for other_id, other in (*earlier.items(), *confirmed.items()) if other_id != old_id):
            raise RoutingError(f"{name} cannot be the same person as two users in {merge.tool}; choose somebody else")
        if (duplicate := earlier.get(old_id, name)) != name:
            merge.replace_person(duplicate, name)
            merge.overwrites.append(f"{duplicate} would be removed, and {name} would be paged in their place.")
    return found


def describe_namesakes(tool: str, user: ImportedPerson, name: str, namesakes: Sequence[str]) -> ImportFinding:
    """Return the finding for a user who was imported as `name`, although they resemble people in the routes."""
    listed = namesakes[:MAX_NAMED]
    pairs = " or ".join(f"{user.email or user.id}={namesake}" for namesake in listed)
    problem = (
        f"This user of {tool} was imported separately from {' and '.join(listed)}, because their contact details do "
        f"not show that they are the same person. If they are, the pair is {pairs}"
    )
    return ImportFinding(kind="person", subject=name, problem=problem, advice=_HOW_TO_CONFIRM)


def _read_pair(merge: Merge, people: Sequence[ImportedPerson], pair: str) -> tuple[ImportedPerson, str]:
    """Return the user whose email address, ID or name is before the last equals sign, and the person after it."""
    written_user, _, written_name = (part.strip() for part in pair.rpartition("="))
    if not written_user or not written_name:
        raise RoutingError(f"{_quote(pair)} is not a pair; write it as in alex@example.com=alex")
    key = written_user.casefold()
    users = [user for user in people if key in (user.email.casefold(), user.id.casefold(), user.name.casefold())]
    if len(users) != 1:
        raise RoutingError(
            f"{_quote(written_user)} does not identify one user in {merge.tool}; use their email address or their ID"
        )
    entries = merge.section("people")
    if written_name in entries:
        return users[0], written_name
    names = [name for name in entries if fold_name(name) == fold_name(written_name)]
    if len(names) != 1:
        hint = suggest_similar_word(written_name[:_MAX_QUOTED_CHARACTERS], tuple(entries))
        raise RoutingError(f"there is no person {_quote(written_name)} on the On call page{hint}")
    return users[0], names[0]


def _quote(text: str) -> str:
    return repr(text[:_MAX_QUOTED_CHARACTERS])
