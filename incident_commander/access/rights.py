"""Roles, and the rights that they give for all services or for some."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, Self, get_args

Right = Literal["browse", "read", "practise", "respond", "approve", "administer"]
RIGHTS: tuple[Right, ...] = get_args(Right)
ROLES: dict[str, tuple[Right, ...]] = {
    "viewer": RIGHTS[:3], "responder": RIGHTS[:4], "approver": RIGHTS[:5], "admin": RIGHTS,
}  # fmt: skip
MOST_ROLES = 200

Teams = Mapping[str, Sequence[str]]
"""The services of each team."""


class BadRole(ValueError):
    """A role or a team is unknown; the message lists the known ones."""


class Forbidden(Exception):
    """Somebody is signed in and lacks a right; the message names it."""


@dataclass(frozen=True, slots=True)
class Rights:
    """What somebody may do: pairs of a right and a service in lower case, or None for all services."""

    held: frozenset[tuple[Right, str | None]] = frozenset()

    @classmethod
    def everywhere(cls, *rights: Right) -> Self:
        """These rights for all services."""
        return cls(frozenset((right, None) for right in rights))

    @classmethod
    def of(cls, roles: Iterable[str], teams: Teams) -> Self:
        """The rights of roles as `parse_roles` returns them. A team that no longer exists gives none."""
        members = {f"@{team.lower()}": [name.lower() for name in services] for team, services in teams.items()}
        held: set[tuple[Right, str | None]] = set()
        for role, _, scope in (each.partition(":") for each in roles):
            services: Sequence[str | None] = members.get(scope, ()) if scope.startswith("@") else (scope or None,)
            held.update((right, service) for right in ROLES[role] for service in services)
        return cls(frozenset(held))

    def __or__(self, other: "Rights") -> "Rights":
        return Rights(self.held | other.held)

    def only(self, scopes: Sequence[str]) -> "Rights":
        """Those of the rights that a token's scopes name."""
        return Rights(frozenset(pair for pair in self.held if pair[0] in scopes))

    def has(self, right: Right, services: Iterable[str] = ()) -> bool:
        """Whether the right is held for all services, or for one of these."""
        return (right, None) in self.held or any((right, name.lower()) in self.held for name in services)

    def has_somewhere(self, right: Right) -> bool:
        """Whether the right is held for any service."""
        return any(pair[0] == right for pair in self.held)

    def within(self, right: Right) -> tuple[str, ...] | None:
        """The services to which the right is limited; None if it is held for all."""
        return None if self.has(right) else tuple(sorted(name for each, name in self.held if each == right and name))


def parse_roles(written: str, teams: Teams) -> tuple[str, ...]:
    """Read roles such as `viewer, responder:checkout, approver:@payments`, in any letter case. Raises BadRole."""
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
    if not 1 <= len(found) <= MOST_ROLES:
        raise BadRole(f"give 1 to {MOST_ROLES} roles, such as viewer or approver:checkout")
    return tuple(found)


def lowest_role(right: Right) -> str:
    """The first role that has the right."""
    return next(role for role, rights in ROLES.items() if right in rights)
