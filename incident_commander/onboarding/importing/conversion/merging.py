"""Holds the routes while an import is merged into them, and gives each new entry a readable name of its own."""

import re
import unicodedata
from collections import Counter
from collections.abc import Collection

from ....paging.routes.documents import Document
from ...routes_editor import LONGEST_NAME
from ..model import Finding

ORIGIN = "imported_from"
MAX_NAMED = 5
"""How many names a sentence in the report lists."""

_SECTIONS = ("people", "channels", "schedules", "teams")
_SEPARATORS = re.compile(r"[\s,+/:]+")
"""The characters that separate names in the editor's fields, in URLs and in the names of channels."""


class Merge:
    """The routes that an import changes, and what the import has to report.

    Args:
        document: The present routes, which are changed in place.
        accounts: The names of the accounts. No new entry gets one of them.
    """

    def __init__(self, tool: str, document: Document, accounts: Collection[str]) -> None:
        self.tool = tool
        self.document = document
        self.findings: list[Finding] = []
        self.overwrites: list[str] = []
        self._by_origin = {
            entry[ORIGIN]: name
            for key in ("people", "schedules", "teams")
            for name, entry in reversed(self.section(key).items())
            if ORIGIN in entry
        }
        names = [name for key in _SECTIONS for name in self.section(key)]
        aliases = [alias for name, each in self.section("people").items() for alias in names_of(name, each)]
        self._taken = {folded(each) for each in (*names, *aliases, *accounts)}
        self._numbers: Counter[str] = Counter()

    def section(self, key: str) -> Document:
        """Return the people, the channels, the schedules or the teams."""
        section: Document = self.document.setdefault(key, {})
        return section

    def origin(self, kind: str, old_id: str) -> str:
        """Return the value of `imported_from` for an object of the old tool."""
        return f"{self.tool} {kind} {old_id}"

    def earlier_name(self, key: str, origin: str) -> str | None:
        """Return the present name of the entry that an earlier import created in a section, or None."""
        name = self._by_origin.get(origin)
        return name if name in self.section(key) else None

    def new_name(self, wanted: str, otherwise: str, qualifier: str = "") -> str:
        """Reserve a valid name that is close to the wanted one. A name in use gets the qualifier, or else a number."""
        name = base = readable(wanted) or otherwise
        if folded(name) in self._taken:
            name = readable(f"{base} {qualifier}")
        while folded(name) in self._taken:
            self._numbers[folded(base)] += 1
            number = f" {self._numbers[folded(base)] + 1}"
            name = base[: LONGEST_NAME - len(number)].rstrip() + number
        self._taken.add(folded(name))
        return name


def readable(text: str) -> str:
    """Return a text as a valid name, or an empty string if it has no letter or digit."""
    printable = "".join(each if each.isprintable() else " " for each in unicodedata.normalize("NFC", text))
    name = _SEPARATORS.sub(" ", printable).strip()[:LONGEST_NAME].rstrip()
    return name if any(map(str.isalnum, name)) else ""


def folded(name: str) -> str:
    """Return a name without its accents and capitals, so that names that are easily confused are equal."""
    letters = unicodedata.normalize("NFKD", name.casefold())
    return "".join(each for each in letters if not unicodedata.combining(each))


def names_of(name: str, person: Document) -> list[str]:
    """Return all names by which a person in the routes is recognised."""
    return [each for each in (name, *person.get("names", ()), person.get("account")) if each]
