"""Loads `label_roles.toml`, the table of the labels with which platforms name programs and their installations."""

import re
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path

from incident_commander.core.base import Value
from incident_commander.core.discovery.programs import split_lower_case_words
from incident_commander.core.files.toml import load_toml

from ..naming import Pattern, PlainPattern, ServiceLabel
from ..selectors import underscore_name

_USABLE_NAME = re.compile(r"[a-zA-Z][a-zA-Z0-9_./-]{0,127}")


class LabelPattern(Value):
    """A pattern for the names of the labels that identify a program, and one that captures its name from a value."""

    label: PlainPattern
    take: Pattern = "/?([^/:]+?)(?:[-_](?:blue|green|canary))?"

    def among(self, names: Iterable[str]) -> Iterator[ServiceLabel]:
        """Yield the labels whose names match, the shortest name first."""
        for name in sorted(filter(_USABLE_NAME.fullmatch, names), key=lambda name: (len(name), name)):
            if re.fullmatch(f"(?:.*_)?(?:{self.label})", underscore_name(name).lower()):
                yield ServiceLabel(label=name, take=self.take)


class LabelRoles(Value):
    """What labels and their values mean. `label_roles.toml` explains the fields."""

    platform_words: frozenset[str]
    fillers: frozenset[str]
    platforms: tuple[LabelPattern, ...]
    targets: tuple[LabelPattern, ...]
    hints: tuple[LabelPattern, ...]
    other_than: frozenset[str]
    replica_words: frozenset[str]
    releases: tuple[str, ...]
    namespaces: tuple[str, ...]
    production_words: frozenset[str]

    @property
    def of_instances(self) -> tuple[str, ...]:
        """The labels that tell two installations of the same software apart."""
        return (*self.releases, *self.namespaces)

    def of_platforms(self, names: Iterable[str]) -> list[str]:
        """Return the labels among `names` with which a platform names a program."""
        listed = list(names)
        return [label.label for each in self.platforms for label in each.among(listed)]

    def is_platform(self, job: str) -> bool:
        """Return whether a job's name says that it scrapes a whole platform, as `ecs` and `file_sd` do."""
        words = set(split_lower_case_words(job))
        return bool(words & self.platform_words) and words <= self.platform_words | self.fillers

    def may_name_program(self, label: str) -> bool:
        """Return whether a label that the table does not list could hold the name of a program."""
        words = split_lower_case_words(re.sub(r"(?<=[a-z])(?=[A-Z])", "_", label))
        subject = [word for word in words if word != "name"]
        return bool(_USABLE_NAME.fullmatch(label) and subject) and subject[-1] not in self.other_than


@cache
def load_label_roles() -> LabelRoles:
    """Return the table."""
    return load_toml(Path(__file__).with_name("label_roles.toml"), LabelRoles)
