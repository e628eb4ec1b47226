"""Holds the routes while an import is merged into them, and gives each new entry a readable name of its own."""

import re
import unicodedata
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from typing import Literal

from incident_commander.oncall.routes.documents import Document, build_routes_document
from incident_commander.oncall.routes.editor import MAX_NAME_LENGTH
from incident_commander.oncall.routes.routing_file import NotifiedPerson

from ..model import FindingKind, ImportFinding
from .memory import ImportMemory, ImportVersions

ORIGIN = "imported_from"
MAX_NAMED = 5
"""How many names a sentence in the report lists."""

Kind = Literal["person", "schedule", "team"]
KINDS: dict[str, Kind] = {"people": "person", "schedules": "schedule", "teams": "team"}
"""The sections whose entries can be imported, and the word for one entry."""
CALENDARS = ("ical", "ical_overrides")

_NAMING_KEYS = ("notify", "then", "members", "backup_of", "layers", "people")
"""The keys of routes, teams, schedules and layers below which there are names of other entries."""
_SECTIONS = ("people", "channels", "schedules", "teams")
_SEPARATORS = re.compile(r"[\s,+/:]+")
"""The characters that separate names in the editor's fields, in URLs and in the names of channels."""


class Merge:
    """The routes that an import changes, and what the import has to report.

    Args:
        document: The present routes, which are changed in place.
        accounts: The names of the accounts. No new entry gets one of them.

    Attributes:
        produced: The origins of the people, schedules and teams that the old tool still has.
        withheld: The section and the old tool's version of each entry that was removed here, by a reserved name.
        edited: The old tool's version of each entry whose local edit is kept, by its name.
    """

    def __init__(self, tool: str, document: Document, accounts: Collection[str], memory: ImportMemory) -> None:
        self.tool = tool
        self.document = document
        self.findings: list[ImportFinding] = []
        self.overwrites: list[str] = []
        self.versions = ImportVersions(memory)
        self.produced: set[str] = set()
        self.withheld: dict[str, tuple[str, Document]] = {}
        self.edited: dict[str, Document] = {}
        self._origins = {
            name: each[ORIGIN] for key in KINDS for name, each in self.section(key).items() if ORIGIN in each
        }
        self._by_origin = {origin: name for name, origin in reversed(self._origins.items())}
        names = [name for key in _SECTIONS for name in self.section(key)]
        aliases = [alias for name, each in self.section("people").items() for alias in list_person_names(name, each)]
        self._taken = {fold_name(each) for each in (*names, *aliases, *accounts)}
        self._numbers: Counter[str] = Counter()

    def report(
        self, kind: FindingKind, subject: str, problem: str, advice: str, *, affects_paging: bool = True
    ) -> None:
        self.findings.append(
            ImportFinding(kind=kind, subject=subject, problem=problem, advice=advice, affects_paging=affects_paging)
        )

    def section(self, key: str) -> Document:
        """Return the people, the channels, the schedules or the teams."""
        section: Document = self.document.setdefault(key, {})
        return section

    def origin(self, kind: str, old_id: str) -> str:
        """Return the value of `imported_from` for an object of the old tool."""
        return f"{self.tool} {kind} {old_id}"

    def is_imported(self, entry: Document) -> bool:
        """Return whether an entry came from this tool."""
        return str(entry.get(ORIGIN, "")).startswith(f"{self.tool} ")

    def put(self, key: str, name: str, entry: Document, source: object = None) -> bool:
        """Merge the old tool's version of a person, a schedule or a team, and return whether that version applies."""
        section, origin = self.section(key), entry[ORIGIN]
        self.claim(name, origin)
        here = self.comparable(key, section[name]) if name in section else None
        if self.resolve(origin, KINDS[key], name, here, self.comparable(key, entry), source):
            section[name] = entry
            return True
        if here is None:
            self.withheld[name] = (key, entry)
        else:
            self.edited[name] = entry
        return False

    def claim(self, name: str, origin: str) -> None:
        """Record that an entry corresponds to an object that the old tool still has."""
        self.produced.add(origin)
        self._origins[name] = origin

    def resolve(
        self, key: str, kind: Kind | Literal["route"], name: str, here: object, there: object, source: object = None
    ) -> bool:
        """Return whether the old tool's version applies, and report a local change that is kept or would be lost."""
        changed = self.versions.compare(key, here, there, source)
        if changed == "here":
            problem = (
                f"{'Removed' if here is None else 'Edited'} here and unchanged in {self.tool}, so your change is kept."
            )
            advice = "No action is needed if you want to keep your change."
            about = "rule" if kind == "route" else kind
            self.report(about, name, problem, advice, affects_paging=False)
        elif changed == "both" and here is None:
            self.overwrites.append(
                f"You removed the {kind} {name}. The import would restore it, "
                f"because it was later changed in {self.tool}."
            )
        elif changed == "both":
            what = "contact details of" if kind == "person" else kind
            reason = "there is a newer version" if there is not None else "it was removed or replaced"
            self.overwrites.append(f"Your edit of the {what} {name} would be lost, because {reason} in {self.tool}.")
        return changed != "here"

    def comparable(self, key: str, entry: Document) -> Document:
        """Return the part of an entry that imports maintain, in a form that does not change when a name changes."""
        if key == "people":
            contacts = {"notify": entry["notify"], "then": entry.get("then", ()), "urgent": entry.get("urgent")}
            return build_routes_document(NotifiedPerson.model_validate(contacts))
        hidden = {each: True for each in CALENDARS if each in entry}  # a saved URL cannot be read
        content = {each: value for each, value in entry.items() if each not in (ORIGIN, "name")} | hidden
        content = with_names(content, lambda name: self._origins.get(name, name))
        return content | {"members": sorted(content["members"])} if key == "teams" else content

    def name_for(self, key: str, origin: str, wanted: str, otherwise: str) -> str:
        """Return the name of a schedule or a team, which is reserved if the entry is new."""
        name = self.earlier_name(key, origin) or self.new_name(wanted, otherwise, KINDS[key])
        return self.follow_rename(key, origin, name, wanted)

    def follow_rename(self, key: str, origin: str, name: str, wanted: str) -> str:
        """Return an entry's name after a rename in the old tool. Only a team is renamed, as nothing else is safe."""
        wanted, memory_key = convert_to_valid_name(wanted), f"name of {origin}"
        changed = self.versions.compare(memory_key, name, wanted)
        if changed in ("nowhere", "here") or not self.versions.knows(memory_key) or name not in self.section(key):
            return name
        if key == "teams" and changed == "there" and wanted and fold_name(wanted) not in self._taken:
            self._rename_team(name, self.new_name(wanted, wanted))
            return wanted
        reason = (
            "you chose its name, or the new one is in use"
            if key == "teams"
            else "overrides, calendar links and open incidents refer to it"
        )
        problem = f"The name in {self.tool} is now {wanted}. The name here stays the same, because {reason}."
        advice = "No action is needed. Later imports still recognise the entry."
        self.report(KINDS[key], name, problem, advice, affects_paging=False)
        return name

    def _rename_team(self, old: str, new: str) -> None:
        self._origins[new] = self._origins[old]
        self._by_origin[self._origins[old]] = new
        self.document["teams"] = {new if name == old else name: team for name, team in self.section("teams").items()}
        self._replace_references(old, new, ("teams",))

    def replace_person(self, old: str, new: str) -> None:
        """Remove a person, and put another one in their place in all routes, teams and schedules."""
        self._origins[new] = self._origins.pop(old)
        del self._by_origin[self._origins[new]], self.section("people")[old]
        self._replace_references(old, new, ("teams", "schedules"))

    def _replace_references(self, old: str, new: str, sections: Sequence[str]) -> None:
        def replaced(name: str) -> str:
            return new if name == old else name

        for key in sections:
            self.document[key] = {name: with_names(entry, replaced) for name, entry in self.section(key).items()}
        self.document["routes"] = [with_names(route, replaced) for route in self.document["routes"]]

    def earlier_name(self, key: str, origin: str) -> str | None:
        """Return the present name of the entry that an earlier import created in a section, or None."""
        name = self._by_origin.get(origin)
        return name if name in self.section(key) else None

    def new_name(self, wanted: str, otherwise: str, qualifier: str = "") -> str:
        """Reserve a valid name that is close to the wanted one. A name in use gets the qualifier, or else a number."""
        name = base = convert_to_valid_name(wanted) or otherwise
        if fold_name(name) in self._taken:
            name = convert_to_valid_name(f"{base} {qualifier}")
        while fold_name(name) in self._taken:
            self._numbers[fold_name(base)] += 1
            number = f" {self._numbers[fold_name(base)] + 1}"
            name = base[: MAX_NAME_LENGTH - len(number)].rstrip() + number
        self._taken.add(fold_name(name))
        return name


def with_names(entry: Document, replace: Callable[[str], str]) -> Document:
    """Return a copy of a route, a team or a schedule in which the name of every other entry is replaced."""

    def visit(value: object) -> object:
        if isinstance(value, dict):
            return with_names(value, replace)
        if isinstance(value, list):
            return [visit(each) for each in value]
        return replace(value) if isinstance(value, str) else value

    return {key: visit(value) if key in _NAMING_KEYS else value for key, value in entry.items()}


def list_referenced_names(entry: Document) -> list[str]:
    """Return the names of the entries that a route, a team or a schedule refers to."""
    names: list[str] = []

    def collect(name: str) -> str:
        names.append(name)
        return name

    with_names(entry, collect)
    return names


def convert_to_valid_name(text: str) -> str:
    """Return a text as a valid name, or an empty string if it has no letter or digit."""
    printable = "".join(each if each.isprintable() else " " for each in unicodedata.normalize("NFC", text))
    name = _SEPARATORS.sub(" ", printable).strip()[:MAX_NAME_LENGTH].rstrip()
    return name if any(map(str.isalnum, name)) else ""


def fold_name(name: str) -> str:
    """Return a name without its accents and capitals, so that names that are easily confused are equal."""
    letters = unicodedata.normalize("NFKD", name.casefold())
    return "".join(each for each in letters if not unicodedata.combining(each))


def list_person_names(name: str, person: Document) -> list[str]:
    """Return all names by which a person in the routes is recognised."""
    return [each for each in (name, *person.get("names", ()), person.get("account")) if each]
