"""Finishes a merge: adds the entries that are needed after all, and removes those that the old tool no longer has."""

from collections.abc import Collection, Iterable

from incident_commander.core.utilities.graphs import list_reachable
from incident_commander.oncall.routes.documents import Document

from ..model import ImportFinding
from .merging import KINDS, ORIGIN, Merge, list_referenced_names


def settle_leftovers(merge: Merge, in_overrides: Collection[str]) -> None:
    """Make every name in the routes refer to an entry, and remove the imported entries that are gone and unused.

    Args:
        in_overrides: The people and schedules in the overrides that were added here.
    """
    entries = {name: (key, entry) for key in KINDS for name, entry in merge.section(key).items()}
    gone = {
        name for name, (_, entry) in entries.items() if merge.is_imported(entry) and entry[ORIGIN] not in merge.produced
    }
    # A person who was here before the first import belongs to the user.
    staying = (
        name
        for name, (key, entry) in entries.items()
        if name not in gone or (key == "people" and entry.get("link_by_name", True))
    )
    in_routes = (name for route in merge.document["routes"] for name in list_referenced_names(route))
    used = _reachable((*staying, *in_routes, *in_overrides), entries | merge.withheld)
    for name, (key, entry) in merge.withheld.items():
        if name in used:
            merge.section(key)[name] = entry
            merge.overwrites.append(
                f"You removed the {KINDS[key]} {name}. The import would restore it, "
                f"because a change in {merge.tool} needs it."
            )
    for name in sorted(gone):
        key, entry = entries[name]
        if name not in used:
            merge.resolve(entry[ORIGIN], KINDS[key], name, merge.comparable(key, entry), None)
            del merge.section(key)[name]
        else:
            merge.versions.carry_over(entry[ORIGIN])
        if not entry[ORIGIN].startswith((merge.origin("step", ""), merge.origin("backup", ""))):
            merge.findings.append(_finding(merge.tool, key, name, is_used=name in used))


def _reachable(names: Iterable[str], entries: dict[str, tuple[str, Document]]) -> set[str]:
    references = {name: entry for name, (key, entry) in entries.items() if key != "people"}
    reached = list_reachable(names, lambda name: list_referenced_names(references[name]) if name in references else ())
    return entries.keys() & reached


def _finding(tool: str, key: str, name: str, *, is_used: bool) -> ImportFinding:
    reason = "Blocked or deleted" if key == "people" else "Deleted, disabled or empty"
    if is_used:
        problem = (
            f"{reason} in {tool}, but kept here, because an entry or override that you added or edited still needs it."
        )
        advice = "If they should no longer be paged, remove them on the On call page."
    else:
        problem = f"{reason} in {tool}, and therefore removed here too."
        advice = "If they have an account here, remove it too." if key == "people" else "Nothing, if that is intended."
    return ImportFinding(kind=KINDS[key], subject=name, problem=problem, advice=advice, affects_paging=is_used)
