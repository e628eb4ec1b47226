"""A routes file with three people, and its schedules."""

from datetime import UTC, datetime
from pathlib import Path

from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.routes.routing_file import load_routing

PEOPLE = """
[people.ana]
notify = "json://127.0.0.1:9/secret-ana"
names = ["Ana Lopez", "ana@shop.example"]

[people.ben]
notify = "json://127.0.0.1:9/secret-ben"
names = ["Ben Okafor", "ben@shop.example"]

[people.cleo]
notify = "json://127.0.0.1:9/secret-cleo"
names = ["Cléo Marsh"]

[[routes]]
notify = "shop"
then = ["cleo"]

"""
WEEKLY = """[schedules.shop]
time_zone = "Europe/Berlin"

[[schedules.shop.layers]]
people = ["ana", "ben"]
rotation = "weekly"
start = 2026-03-16
handover = "09:00"
"""


def routes_file(folder: Path, schedules: str = WEEKLY) -> Path:
    path = folder / "notify.toml"
    path.write_text(PEOPLE + schedules, "utf-8")
    return path


def on_call_of(folder: Path, schedules: str = WEEKLY) -> OnCall:
    file = load_routing(routes_file(folder, schedules))
    return OnCall(file.schedules, file.people, folder / "on-call")


def utc(written: str) -> datetime:
    return datetime.fromisoformat(written).replace(tzinfo=UTC)


ALWAYS = ("DTSTART:20200101T000000Z", "DTEND:21000101T000000Z")


def event(title: str, *lines: str) -> str:
    """An event with these properties, or one that lasts for decades."""
    return "\r\n".join(("BEGIN:VEVENT", *([f"SUMMARY:{title}"] if title else []), *(lines or ALWAYS), "END:VEVENT"))


def ics(*parts: str) -> str:
    return "\r\n".join(("BEGIN:VCALENDAR", "VERSION:2.0", *parts, "END:VCALENDAR", ""))
