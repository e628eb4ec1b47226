"""Fills in the placeholders of the texts and commands in `signatures.toml`."""

import re
import shlex
from collections.abc import Iterator, Mapping
from string import Formatter

from ...domain.account import Resource
from .signatures import signatures
from .view import Account


class Placeholders:
    """The values of a resource, together with some given ones."""

    def __init__(self, resource: Resource, account: Account, given: Mapping[str, str]) -> None:
        self._resource, self._account = resource, account
        self._given = {"name": resource.name, "id": resource.id, "label": resource.label, **given}

    def text(self, template: str) -> str:
        """Return a text in which an unknown value reads `unknown`."""
        return "".join(text + (value or "unknown" if name else "") for text, name, value in self._pieces(template))

    def command(self, template: str) -> str:
        """Return a shell command in which each value is quoted, or an empty string if a value is unknown."""
        pieces = list(self._pieces(template))
        if not template or any(name and not value for _, name, value in pieces):
            return ""
        command = "".join(text + (shlex.quote(value) if name else "") for text, name, value in pieces)
        is_regional = re.match(r"aws (?!iam |health )", command)
        return f"{command} --region {self._account.state.region}" if is_regional else command

    def inspection(self) -> str:
        """Return the command that shows the resource and changes nothing, or an empty string if there is none."""
        return self.command(signatures().inspectors.get(self._resource.kind, ""))

    def _pieces(self, template: str) -> Iterator[tuple[str, str | None, str]]:
        part, value = self._given.get("part", ""), self._account.value
        for text, name, _, _ in Formatter().parse(template):
            own = name and (value(self._resource, name, part) or value(self._resource, name))
            yield text, name, self._given.get(name or "", own or "")
