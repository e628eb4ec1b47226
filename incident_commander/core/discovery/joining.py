"""Decides which names mean the same program. Every join that discovery makes is decided here, from evidence.

A piece of evidence leads from one name to another, and each name follows at most one lead. So a name that several
programs share, such as that of a sidecar or a gateway's address, joins none of them and cannot chain them together.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import IntEnum, auto

from ..utilities.grouping import group_pairs


class Basis(IntEnum):
    """What shows that two names mean the same, from the strongest to the weakest. Similar spelling is no basis."""

    POD = auto()
    """Both names are reported for the same pods."""
    UNIT = auto()
    """A machine runs a service under exactly the name by which the service is known on that machine."""
    ADDRESS = auto()
    """Both are served at the same address and port."""
    EXPORTER = auto()
    """The exporter of one connects to the other."""
    HOST = auto()
    """One is a host name, and the other is its IP address."""
    NAME = auto()
    """Two sources use exactly the same name."""
    BACKEND = auto()
    """A proxy forwards to the program under this name."""
    PROBE = auto()
    """A probe of this address reaches the program."""
    ONLY_INSTANCE = auto()
    """One name says only which software is meant, and there is only one instance of that software."""


@dataclass(frozen=True, slots=True)
class AliasEvidence:
    """A sign that `alias` is another name of `name`. `reason` says so to a user, as a sentence."""

    basis: Basis
    alias: str
    name: str
    reason: str


@dataclass(frozen=True, slots=True)
class AliasGroup:
    """The names of one program or machine: its main name, and the evidence for each of its aliases."""

    name: str
    aliases: tuple[AliasEvidence, ...]


def group_equivalent_names(evidence: Iterable[AliasEvidence]) -> list[AliasGroup]:
    """Return the groups of names that belong together, in the order of the evidence. Letter case is ignored."""
    leads = _leads(evidence)
    main_names = _main_names(leads)
    aliases = group_pairs(
        (main_names[alias], lead) for alias, lead in leads.items() if main_names[alias].lower() != alias
    )
    return [AliasGroup(name, tuple(others)) for name, others in aliases.items()]


def map_to_main_names(evidence: Iterable[AliasEvidence]) -> dict[str, str]:
    """Return the main name of each name that is joined to another, keyed in lower case."""
    return {each.alias.lower(): group.name for group in group_equivalent_names(evidence) for each in group.aliases}


def _leads(evidence: Iterable[AliasEvidence]) -> dict[str, AliasEvidence]:
    """Return the strongest evidence for each alias, unless equally strong evidence leads to another name."""
    by_alias = group_pairs((clue.alias.lower(), clue) for clue in evidence if clue.alias and clue.name)
    leads = {}
    for alias, several in by_alias.items():
        strongest = min(several, key=lambda each: each.basis)
        names = {each.name.lower() for each in several if each.basis == strongest.basis}
        if len(names) == 1 and alias not in names:
            leads[alias] = strongest
    return leads


def _main_names(leads: Mapping[str, AliasEvidence]) -> dict[str, str]:
    """Follow each alias to the name at which its leads end, or at which they begin to repeat."""
    main_names: dict[str, str] = {}
    for start in leads:
        name, visited = start, set[str]()
        while (key := name.lower()) in leads and key not in visited and key not in main_names:
            visited.add(key)
            name = leads[key].name
        main_names |= dict.fromkeys(visited, main_names.get(key, name))
    return main_names
