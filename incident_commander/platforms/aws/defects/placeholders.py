"""Fills in the placeholders of the texts and commands in `signatures.toml`."""

import re
import shlex
from collections.abc import Mapping
from string import Formatter

from incident_commander.core.aws.account import Resource

from .signatures import load_defect_signatures
from .view import InspectedAccount

_REGIONAL_COMMAND = re.compile(r"aws (?!iam |health )")


class Placeholders:
    """The values of a resource, together with some given ones."""

    def __init__(self, resource: Resource, account: InspectedAccount, given: Mapping[str, str]) -> None:
        self._resource = resource
        self._account = account
        self._given = {
            "name": resource.name,
            "id": resource.id,
            "noun": resource.noun,
            "label": resource.label,
            **given,
        }

    def text(self, template: str) -> str:
        """Return a text in which an unknown value reads `unknown`. A given value may be empty."""
        text = ""
        for literal, name, _, _ in Formatter().parse(template):
            text += literal
            if name:
                text += self._given.get(name, self._value(name) or "unknown")
        return text

    def command(self, template: str) -> str:
        """Return a shell command in which each value is quoted, or an empty string if a value is unknown."""
        command = ""
        for literal, name, _, _ in Formatter().parse(template):
            command += literal
            if not name:
                continue
            value = self._value(name)
            if not value:
                return ""
            command += shlex.quote(value)
        if _REGIONAL_COMMAND.match(command):
            return f"{command} --region {self._account.state.region}"
        return command

    def inspection(self) -> str:
        """Return the command that shows the resource and changes nothing, or an empty string if there is none."""
        return self.command(load_defect_signatures().inspectors.get(self._resource.kind, ""))

    def _value(self, name: str) -> str:
        if name in self._given:
            return self._given[name]
        part = self._given.get("part", "")
        return self._account.value(self._resource, name, part) or self._account.value(self._resource, name)
