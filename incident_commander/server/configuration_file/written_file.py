"""Parses a configuration file, and reports a mistake in it with its line."""

import re
from dataclasses import dataclass, field

from incident_commander.core.entries import NotSaved
from incident_commander.core.files.documents import BadContent, Content, KeyPath, format_key_path
from incident_commander.core.files.text import decode_and_clean_text
from incident_commander.core.files.toml import MAX_TOML_BYTES, TomlError, find_key_line, parse_toml
from incident_commander.core.files.toml_text import suggest_similar_word

from .references import replace_references
from .tables import TABLES

MAX_NESTING_LEVELS = 20
"""No table needs half as many levels, and a file with hundreds would exhaust the stack."""


@dataclass(frozen=True, slots=True)
class WrittenFile:
    """A configuration file with known tables, whose content has not been validated yet."""

    name: str
    text: str = field(repr=False)
    tables: dict[str, Content] = field(repr=False)

    @classmethod
    def parse(cls, name: str, text: str) -> WrittenFile:
        """Parse the text of a file. Raises NotSaved if it is not TOML, or if it has an unknown table."""
        if len(raw := text.encode()) > MAX_TOML_BYTES:
            raise NotSaved(f"{name} has more than {MAX_TOML_BYTES:,} bytes. Split it, and apply each part.")
        text = decode_and_clean_text(raw)
        try:
            file = cls(name, text, parse_toml(text))
        except TomlError as error:
            raise NotSaved(f"{name} is not TOML: {error}") from None
        if not file.tables:
            raise NotSaved(f"{name} is empty. To get a file to start from, run `incident-commander config export`.")
        for table, content in file.tables.items():
            if problem := _find_table_problem(table, content):
                raise NotSaved(file.describe_mistake(BadContent((table,), problem)))
        return file

    def list_sources(self) -> list[str]:
        """Return the source of each reference, such as `env:SLACK_URL`. Raises NotSaved for an invalid one."""
        sources: dict[str, str] = {}
        try:
            for table, content in self.tables.items():
                replace_references(content, (table,), lambda _, source: sources.setdefault(source, source))
        except BadContent as error:
            raise NotSaved(self.describe_mistake(error)) from None
        return list(sources)

    def describe_mistake(self, error: BadContent, path: KeyPath | None = None) -> str:
        """Return a message such as `ic.toml:7: policy.rules[2].decision: it is missing`.

        Args:
            path: The place in this file, if it differs from the place in the merged table.
        """
        path = path or error.path
        line = find_key_line(self.text, path)
        if len(path) == 1 and (quoted := re.search(r"'([^']+)'", str(error))):
            # A mistake of the whole table, such as an unknown person in a route, is at the name that it quotes.
            mention = re.compile(rf"""["'.]{re.escape(quoted[1])}["'\]]""")
            lines = enumerate(self.text.split("\n")[line - 1 :], line)
            line = next((number for number, text in lines if mention.search(text)), line)
        return f"{self.name}:{line}: {format_key_path(path)}: {error}"


def _find_table_problem(table: str, content: Content) -> str:
    if table not in TABLES:
        return f"unknown table{suggest_similar_word(table, list(TABLES))}"
    if not isinstance(content, list if table == "costs" else dict):
        header = "[[costs]]" if table == "costs" else f"[{table}]"
        return f"write it as {header}. In this file, each key of a separate file begins with the name of its table"
    return "its lists or tables are nested too deeply" if _is_deeper(content, MAX_NESTING_LEVELS) else ""


def _is_deeper(content: Content, levels: int) -> bool:
    if not isinstance(content, dict | list):
        return False
    values = content.values() if isinstance(content, dict) else content
    return levels == 0 or any(_is_deeper(value, levels - 1) for value in values)
