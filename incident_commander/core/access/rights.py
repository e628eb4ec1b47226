"""Defines roles and the rights that they grant, either for all services or for specific ones."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, Self, get_args

Right = Literal["browse", "read", "practise", "respond", "approve", "administer"]
RIGHTS: tuple[Right, ...] = get_args(Right)
ROLES: dict[str, tuple[Right, ...]] = {
    "viewer": RIGHTS[:3], "responder": RIGHTS[:4], "approver": RIGHTS[:5], "admin": RIGHTS,
}  # fmt: skip
MAX_ROLES = 200

Teams = Mapping[str, Sequence[str]]
"""A mapping from each team's name to its services."""


class BadRole(ValueError):
    """Raised when a role or a team is unknown. The message lists the valid names."""


class Forbidden(Exception):
    """Raised when a signed-in person lacks a required right. The message says which right is missing."""


@dataclass(frozen=True, slots=True)
class Rights:
    """A set of permissions.

    Each permission is a right paired with a lower-case service name. If the name is None, the permission applies to all
    services.
    """

    held: frozenset[tuple[Right, str | None]] = frozenset()

    @classmethod
    def everywhere(cls, *rights: Right) -> Self:
        """Return a set that grants the given rights for all services."""
        return cls(frozenset((right, None) for right in rights))

    @classmethod
    def of(cls, roles: Iterable[str], teams: Teams) -> Self:
        """Return the rights that the roles grant. The roles must be in the format that `parse_roles` returns.

        A role for a team that has been removed grants nothing.
        """
        members = {f"@{team.lower()}": [name.lower() for name in services] for team, services in teams.items()}
        held: set[tuple[Right, str | None]] = set()
        for role, _, scope in (each.partition(":") for each in roles):
            services: Sequence[str | None] = members.get(scope, ()) if scope.startswith("@") else (scope or None,)
            held.update((right, service) for right in ROLES[role] for service in services)
        return cls(frozenset(held))

    def __or__(self, other: Rights) -> Rights:
        return Rights(self.held | other.held)

    def only(self, scopes: Sequence[str]) -> Rights:
        """Return only the rights that are listed in a token's scopes."""
        return Rights(frozenset(pair for pair in self.held if pair[0] in scopes))

    def has(self, right: Right, services: Iterable[str] = ()) -> bool:
        """Return whether the right is granted for all services or for at least one of the given services."""
        return (right, None) in self.held or any((right, name.lower()) in self.held for name in services)

    def covers(self, other: Rights) -> bool:
        """Return whether these rights allow everything that the other ones do."""
        return all(self.has(right, [service] if service else ()) for right, service in other.held)

    def has_somewhere(self, right: Right) -> bool:
        """Return whether the right is granted for at least one service."""
        return any(pair[0] == right for pair in self.held)

    def within(self, right: Right) -> tuple[str, ...] | None:
        """Return the services to which the right is limited, or None if it is granted for all services."""
        return None if self.has(right) else tuple(sorted(name for each, name in self.held if each == right and name))


def parse_roles(written: str, teams: Teams) -> tuple[str, ...]:
    """Parse a case-insensitive list of roles such as `viewer, responder:checkout, approver:@payments`.

    Raises BadRole if a role or a team is unknown.
    """
    found: dict[str, None] = {}
    for part in filter(str.strip, re.split(r"[,;\n]", written.lower())):
        role, limited, scope = (each.strip() for each in part.partition(":"))
        if role not in ROLES:
            raise BadRole(f"{role[:40]!r} is not a role; use {', '.join(ROLES)}, with commas between several")
        if limited and not (0 < len(scope) <= 300 and scope.isprintable()):
            raise BadRole(f"name a service or a team after the colon, as in {role}:checkout or {role}:@payments")
        if scope.startswith("@") and scope[1:] not in map(str.lower, teams):
            raise BadRole(f"there is no team {scope[1:]!r}; IC_TEAMS has {', '.join(teams) or 'none'}")
        found[role + limited + scope] = None
    if not 1 <= len(found) <= MAX_ROLES:
        raise BadRole(f"give 1 to {MAX_ROLES} roles, such as viewer or approver:checkout")
    return tuple(found)


def find_lowest_role(right: Right) -> str:
    """Return the least privileged role that has the right."""
    return next(role for role, rights in ROLES.items() if right in rights)
