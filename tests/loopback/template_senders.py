"""Runs the templates of docs/integrations/ in the real Icinga 2 and in the script engine of Zabbix.

`python -m tests.loopback.template_senders` records what they send, for the quick tests.
"""

import getpass
import grp
import hashlib
import json
import os
import queue
import re
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ..http_server import QuietHandler, http_server

PAGES = Path(__file__).parents[2] / "docs" / "integrations"
RECORDING = Path(__file__).parents[1] / "web/api/alerts/template_recordings.json"
ODD_TEXT = 'The "spool" of C:\\print costs $5 & is 97 % full\nSecond line, größer'
_ADDRESS = "https://incidents.example.com"


def template(language: str) -> str:
    page = PAGES / {"json": "datadog.md", "javascript": "zabbix.md", "icinga": "icinga.md"}[language]
    return re.search(rf"^```{language}\n(.*?)^```", page.read_text(), re.DOTALL | re.MULTILINE)[1]


def zabbix_parameters() -> dict[str, str]:
    return dict(re.findall(r"^\| `(\w+)` \| `(.+)` \|$", (PAGES / "zabbix.md").read_text(), re.MULTILINE))


def templates_digest() -> str:
    texts = template("icinga") + template("javascript") + json.dumps(zabbix_parameters())
    return hashlib.sha256(texts.encode()).hexdigest()[:16]


def from_zabbix(folder: Path) -> list[dict]:
    """The bodies for a problem on hall-1 and on hall-2, and the recovery of hall-2. An update is sent in between."""
    (script := folder / "webhook.js").write_text(template("javascript"))
    tags = [{"tag": "component", "value": "storage"}, {"tag": "Service", "value": "seats"}]
    with _receiver() as (address, bodies):
        for number, value, update in ((1, "1", "0"), (2, "1", "0"), (2, "0", "0"), (2, "1", "1")):
            macros = {
                "{EVENT.ID}": f"90{number}", "{EVENT.NAME}": "disk", "{HOST.HOST}": f"hall-{number}",
                "{EVENT.VALUE}": value, "{EVENT.UPDATE.STATUS}": update, "{EVENT.NSEVERITY}": "5",
                "{EVENT.OPDATA}": ODD_TEXT, "{EVENT.TAGSJSON}": json.dumps([*tags, {"tag": "env", "value": "staging"}]),
            }  # fmt: skip
            filled = {
                name: macros.get(text, text.replace(_ADDRESS, address)) for name, text in zabbix_parameters().items()
            }
            subprocess.run(["zabbix_js", "-s", script, "-p", json.dumps(filled), "-t", "60"], check=True)
        return [bodies.get_nowait() for _ in range(bodies.qsize())]


def from_icinga(folder: Path) -> list[dict]:
    """The bodies for a problem on hall-1 and on hall-2, the recovery of hall-2, and then for hall-3 going down."""

    def set_state(name: str, code: int) -> None:
        (folder / "next").write_text(str(code))
        (folder / "next").replace(folder / name)

    for name in ("hall-1", "hall-2", "hall-3", "hall-1.disk", "hall-2.disk"):
        set_state(name, 0)
    (folder / "output").write_text(ODD_TEXT)
    check = 'check_command = "file"; check_interval = 0.2s; retry_interval = 0.2s; max_check_attempts = 1'
    with _receiver() as (address, bodies):
        (folder / "icinga2.conf").write_text(
            template("icinga").replace(_ADDRESS, address)
            + f"""
            object CheckerComponent "checker" {{ }}
            object NotificationComponent "notification" {{ }}
            object CheckCommand "file" {{
              command = [ "/bin/sh", "-c", "cd {folder}; cat output; exit `cat $host.name$$part$`" ]
              vars.part = ""
            }}
            object Host "hall-1" {{ {check}; vars = {{ service = "seats", env = "staging" }} }}
            object Host "hall-2" {{ {check}; vars = {{ service = "seats", env = "staging" }} }}
            object Host "hall-3" {{ {check} }}
            apply Service "disk" {{ {check}; vars.part = ".disk"; assign where host.vars.service }}
            """
        )
        defined = {f"{name}Dir": folder for name in ("Config", "Data", "Log", "Cache", "Spool", "InitRun", "Zones")}
        defined |= {"RunAsUser": getpass.getuser(), "RunAsGroup": grp.getgrgid(os.getgid()).gr_name}
        options = [f"-DConfiguration.{name}={value}" for name, value in defined.items()]
        command = ["icinga2", "daemon", "-c", folder / "icinga2.conf", "-DNodeName=localhost", *options]
        with subprocess.Popen(command) as icinga:
            try:
                sent = []
                for name, code in (("hall-1.disk", 2), ("hall-2.disk", 2), ("hall-2.disk", 0), ("hall-3", 2)):
                    set_state(name, code)
                    sent.append(bodies.get(timeout=90))
                return sent
            finally:
                icinga.terminate()


@contextmanager
def _receiver() -> Iterator[tuple[str, queue.Queue]]:
    bodies: queue.Queue = queue.Queue()

    class Handler(QuietHandler):
        def do_POST(self) -> None:
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            is_right = (self.path, self.headers["Authorization"]) == ("/api/alerts/generic", "Bearer SECRET")
            if is_right:
                bodies.put(body)
            self.send_response(200 if is_right else 401)
            self.end_headers()

    with http_server(Handler) as address:
        yield address, bodies


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        sent = {"zabbix": from_zabbix(Path(scratch)), "icinga": from_icinga(Path(scratch))}
    RECORDING.write_text(json.dumps({"templates": templates_digest(), **sent}, indent=1) + "\n")
