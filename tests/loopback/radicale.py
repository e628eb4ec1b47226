"""A real Radicale behind nginx. `python -m tests.loopback.radicale` records its answers for CI."""

import json
import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from .. import http_client
from ..oncall.schedules.teams import event, ics
from ..running import ProcessGroup, free_port, require_program

RECORDING = Path(__file__).with_name("radicale.json")
LOGIN = ("team", "p@ss/word")
CALENDAR = "/team/on-call/"
PATHS = (CALENDAR, CALENDAR.rstrip("/"))
"""Radicale serves both, but nginx redirects the one without the final slash."""

_DAILY = ("DTSTAMP:20260101T000000Z", "DURATION:P1D", "RRULE:FREQ=DAILY")
_BERLIN = "DTSTART;TZID=Europe/Berlin:20260101T090000"
CHANGES = {
    "created": event("Ana Lopez", "UID:shift", _BERLIN, *_DAILY),
    "edited": event("Ben Okafor", "UID:shift", _BERLIN, *_DAILY, "SEQUENCE:1"),
    "cancelled": event("Ben Okafor", "UID:shift", _BERLIN, *_DAILY, "SEQUENCE:2", "STATUS:CANCELLED"),
}


class Radicale:
    """The server, as a calendar app uses it."""

    def __init__(self, url: str) -> None:
        self.url = url

    def change(self, name: str) -> None:
        body = ics("PRODID:-//Shop//Shifts//EN", CHANGES[name])
        http_client.put(f"{self.url}{CALENDAR}shift.ics", content=body, auth=LOGIN).raise_for_status()


@contextmanager
def radicale(folder: Path) -> Iterator[Radicale]:
    """A server with an empty calendar. Skips the test if Radicale or nginx is not installed."""
    (folder / "users").write_text(":".join(LOGIN))
    host = f"127.0.0.1:{free_port()}"
    (folder / "config").write_text(
        f"[server]\nhosts = {host}\n[storage]\nfilesystem_folder = {folder / 'collections'}\n"
        f"[auth]\ntype = htpasswd\nhtpasswd_filename = {folder / 'users'}\nhtpasswd_encryption = plain\ndelay = 0\n"
    )
    command = [require_program("radicale"), "--config", folder / "config"]
    front = f"127.0.0.1:{free_port()}"
    temporary = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (folder / "nginx.conf").write_text(
        f"daemon off; master_process off; pid nginx.pid; events {{}} http {{ access_log off; {temporary} "
        f"server {{ listen {front}; location {CALENDAR} {{ proxy_pass http://{host}; }} }} }}"
    )
    nginx = [require_program("nginx"), "-p", folder, "-c", "nginx.conf", "-e", "stderr"]
    with (
        ProcessGroup(command, log=folder / "radicale.log", cwd=folder, env={"PATH": os.defpath}) as server,
        ProcessGroup(nginx, log=folder / "nginx.log", cwd=folder, env={"PATH": os.defpath}) as proxy,
    ):
        proxy.wait_until(lambda: http_client.get(f"http://{front}{PATHS[1]}").is_redirect, 120, "nginx")
        server.wait_until(lambda: http_client.get(f"http://{host}/"), 120, "Radicale")
        http_client.request("MKCALENDAR", f"http://{host}{CALENDAR}", auth=LOGIN).raise_for_status()
        yield Radicale(f"http://{front}")


def record() -> None:
    def answer(url: str, login: tuple[str, str] | None) -> dict:
        got = http_client.get(url, auth=login)
        headers = {
            name: got.headers[name] for name in ("content-type", "location", "www-authenticate") if name in got.headers
        }
        return {"status": got.status_code, "headers": headers, "body": got.text}

    with tempfile.TemporaryDirectory() as folder, radicale(Path(folder)) as server:
        answers = {"without login": answer(server.url + CALENDAR, None)}
        for name in CHANGES:
            server.change(name)
            answers[name] = {path: answer(server.url + path, LOGIN) for path in PATHS}
    RECORDING.write_text(json.dumps(answers, indent=1).replace(server.url, "SERVER") + "\n")


if __name__ == "__main__":
    record()
