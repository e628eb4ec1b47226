"""Fictional people, their phone numbers, and identifiers that are the same on every run."""

import base64
import hashlib
import unicodedata
import uuid
from dataclasses import dataclass

DELETED_USER = "<deleted user>"
"""Stands in `expected_shifts` where a final schedule names somebody who no longer exists."""

ZONES = {
    "NY": "America/New_York",
    "CHI": "America/Chicago",
    "LA": "America/Los_Angeles",
    "LON": "Europe/London",
    "BER": "Europe/Berlin",
    "IND": "Asia/Kolkata",
    "SYD": "Australia/Sydney",
    "AKL": "Pacific/Auckland",
}
GIVEN = [
    "Ada",
    "Bruno",
    "Céline",
    "Dev",
    "Edith",
    "Farid",
    "Greta",
    "Hiro",
    "Ines",
    "Jonas",
    "Kaveh",
    "Lúcia",
    "Milo",
    "Nadia",
    "Otto",
    "Pia",
    "Rafi",
]
FAMILY = [
    "Abbott",
    "Bergström",
    "Costa",
    "Dlamini",
    "Eze",
    "Fontaine",
    "Gill",
    "Horvat",
    "Ito",
    "Jansen",
    "Kaya",
    "Lund",
    "Mora",
]


@dataclass(frozen=True)
class Person:
    number: int
    handle: str
    name: str
    email: str
    zone: str
    team: str

    @property
    def phone(self):
        """(country code, number) from a range reserved for fiction. Every seventh person has no phone."""
        if self.number % 7 == 6:
            return None
        if self.zone.startswith("America"):
            area = (202, 212, 303, 312, 415, 503, 617, 702, 206, 512)[self.number // 100 % 10]
            return 1, f"{area}55501{self.number % 100:02}"
        if self.zone.startswith(("Australia", "Pacific")):
            return 61, f"25550{self.number % 10000:04}"
        return 44, f"7700900{self.number % 1000:03}"


def plain(text):
    return unicodedata.normalize("NFKD", text).encode("ascii", "ignore").decode().lower().replace("'", "")


def roster(teams, extra_people):
    """People by handle, from {team: "Name/ZONE[/email], ..."}, followed by generated squads of eight.

    A handle is the first part of the email address, which is the given name unless an address is supplied.
    """
    people = {}
    for team, entries in teams.items():
        for entry in entries.split(","):
            name, zone, *address = entry.strip().split("/")
            local = address[0] if address else plain(name).replace(" ", ".")
            handle = local.split(".")[0].lower()
            if handle in people:
                raise ValueError(f"Two people have the handle {handle}")
            people[handle] = Person(len(people), handle, name, f"{local}@example.com", ZONES[zone], team)
    for n in range(extra_people):
        name = f"{GIVEN[n % len(GIVEN)]} {FAMILY[n % len(FAMILY)]}"
        email = f"{plain(name).replace(' ', '.')}{n}@example.com"
        zone = list(ZONES.values())[n // 8 % len(ZONES)]
        people[f"extra{n}"] = Person(len(people), f"extra{n}", name, email, zone, f"Squad {n // 8 + 1:03}")
    return people


def by_team(people):
    teams = {}
    for person in people.values():
        teams.setdefault(person.team, []).append(person)
    return teams


def squads(people):
    """(team, zone, space-separated handles) for each generated team."""
    return [
        (team, members[0].zone, " ".join(member.handle for member in members))
        for team, members in by_team(people).items()
        if team.startswith("Squad ")
    ]


def guid(*parts):
    return str(uuid.UUID(bytes=hashlib.sha256(repr(parts).encode()).digest()[:16], version=4))


def code(prefix, length, *parts):
    return prefix + base64.b32encode(hashlib.sha256(repr(parts).encode()).digest()).decode()[:length]
