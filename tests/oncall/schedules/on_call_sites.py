"""A calendar and PagerDuty's list of who is on call, on 127.0.0.1."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from urllib.parse import parse_qs, urlsplit

from tests.http_server import QuietHandler, http_server


@dataclass
class Site:
    """What it answers: `others` and `redirects` by path, `people` on PagerDuty's, else `calendar`; 503 while `down`."""

    url: str = ""
    calendar: str | bytes = ""
    others: dict[str, str] = field(default_factory=dict)
    redirects: dict[str, str] = field(default_factory=dict)
    people: tuple[str, ...] = ()
    down: bool = False
    in_policy: bool = True


def calendar(*shifts: tuple[str, datetime], rule: str = "") -> str:
    """A calendar with events of a day: what each is called, and its beginning."""
    events = "".join(
        f"BEGIN:VEVENT\r\nUID:{number}\r\nSUMMARY:{name}\r\nDTSTART:{start:%Y%m%dT%H%M%SZ}\r\n"
        f"DTEND:{start + timedelta(days=1):%Y%m%dT%H%M%SZ}\r\n{rule}END:VEVENT\r\n"
        for number, (name, start) in enumerate(shifts)
    )
    return f"BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:test\r\n{events}END:VCALENDAR\r\n"


@contextmanager
def site() -> Iterator[Site]:
    """One that runs while the context lasts."""
    held = Site()

    class Requests(QuietHandler):
        def do_GET(self) -> None:
            asked = urlsplit(self.path)
            body = held.others.get(asked.path, held.calendar)
            refused = held.down
            if asked.path == "/oncalls":
                refused = refused or self.headers["Authorization"] != "Token token=k3y"
                users = [{"id": f"P{number}", "summary": name} for number, name in enumerate(held.people)]
                wanted = parse_qs(asked.query)["schedule_ids[]"] == ["PSHOP"] and held.in_policy
                first = int(parse_qs(asked.query).get("offset", ["0"])[0])
                page = [{"user": user, "start": None, "end": None} for user in users[first : first + 100] if wanted]
                body = json.dumps({"oncalls": page, "more": len(users) > first + 100})
            if asked.path == "/schedules/PSHOP":
                entries = [{"user": {"id": "P0", "summary": name}} for name in held.people]
                body = json.dumps({"schedule": {"final_schedule": {"rendered_schedule_entries": entries}}})
            sent = body if isinstance(body, bytes) else body.encode()
            self.send_response(503 if refused else 302 if asked.path in held.redirects else 200)
            if asked.path in held.redirects:
                self.send_header("Location", held.redirects[asked.path])
            self.send_header("Content-Length", str(len(sent)))
            self.end_headers()
            self.wfile.write(sent)

    with http_server(Requests) as url:
        held.url = url
        yield held
