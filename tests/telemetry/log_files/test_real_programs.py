"""Real programs write their logs in several zones and locales, and the server, which is in UTC, reads them."""

import os
import shutil
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.core.telemetry import Window
from incident_commander.telemetry.log_files.source import LogFilesSource
from incident_commander.telemetry.topology_file import ServiceFacts
from tests.postgres import postgres_server

from .logs import reasons, source

pytestmark = [pytest.mark.full, pytest.mark.usefixtures("external_programs")]

PLACES = [
    ("America/Chicago", "en-US"), ("Europe/Berlin", "de-DE"), ("Asia/Kolkata", "en-IN"), ("Asia/Shanghai", "zh-CN"),
    ("America/Sao_Paulo", "pt-BR"), ("Asia/Seoul", "ko-KR"), ("Europe/Helsinki", "fi-FI"), ("Europe/Paris", "fr-FR"),
    ("Europe/Moscow", "ru-RU"), ("Europe/Madrid", "es-ES"), ("Asia/Tokyo", "ja-JP"), ("Europe/Istanbul", "tr-TR"),
]  # fmt: skip
JAVA = """
class Main {
    public static void main(String[] tags) {
        java.util.Locale.setDefault(java.util.Locale.forLanguageTag(tags[0]));
        java.util.logging.Logger.getLogger("shop").severe("no luck");
    }
}
"""
PYTHON = "import logging; logging.basicConfig(format='%(asctime)s %(message)s'); logging.error('no luck')"
COMMANDS = {
    "java": ("java", "-Dfile.encoding=UTF-8", "-Dstderr.encoding=UTF-8", "-cp", "{classes}", "Main", "{locale}"),
    "node's locale": ("node", "-e", "console.log(new Date().toLocaleString('{locale}'), 'no luck')"),
    "node's date": ("node", "-e", "console.log(String(new Date()), 'no luck')"),
    "python": (sys.executable, "-S", "-c", PYTHON),
    "date": ("date",),
    # Both stop at once, after they have logged that their configuration cannot be used.
    "redis": ("redis-server", "--port", "0", "--save", ""),
    "nginx": ("nginx", "-t", "-e", "{log}", "-c", "{log}.missing"),
}


@pytest.fixture(scope="module")
def classes(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("java")


def just_now() -> Window:
    now = datetime.now(UTC)
    return Window(start=now - timedelta(minutes=5), end=now + timedelta(seconds=1))


def run(program: str, log: Path, classes: Path, zone: str, locale: str) -> None:
    """Let a program write a log. The last line gives a text to programs that print only the time."""
    command = [word.format(log=log, locale=locale, classes=classes) for word in COMMANDS[program]]
    if not shutil.which("javac" if program == "java" else command[0]):
        pytest.skip(f"{program} is not installed")
    if program == "java" and not (classes / "Main.class").exists():
        (classes / "Main.java").write_text(JAVA)
        subprocess.run(["javac", classes / "Main.java"], check=True)
    with log.open("ab") as output:
        environment = {**os.environ, "TZ": zone, "LC_ALL": "C.UTF-8"}
        subprocess.run(command, stdout=output, stderr=output, env=environment, cwd=log.parent, timeout=120)
        output.write(b"no luck\n")


@pytest.mark.parametrize(("zone", "locale"), PLACES)
@pytest.mark.parametrize("program", COMMANDS)
async def test_a_log_is_read_in_its_zone_and_never_misread_in_silence(
    tmp_path: Path, classes: Path, program: str, zone: str, locale: str
) -> None:
    log = tmp_path / "web.log"
    run(program, log, classes, zone, locale)
    facts = ServiceFacts.model_validate({"logs": {"path": "web.log", "time_zone": zone}})
    stated = await LogFilesSource({"web": facts}, tmp_path).logs(just_now())
    assert (bool(stated), reasons(stated)) == (True, []), log.read_text()
    unstated = await source(tmp_path).logs(just_now())
    assert len(unstated) == len(stated) or (zone.startswith("America/") and reasons(unstated)), log.read_text()


async def test_postgresql_names_its_zone() -> None:
    with postgres_server() as server:
        for zone, _ in PLACES:
            server.execute(f"ALTER SYSTEM SET log_timezone = '{zone}'")
            server.stop()
            server.log.write_text("")
            server.start()
            records = await source(server.log.parent, server.log.name).logs(just_now())
            assert any("ready to accept connections" in record.message for record in records), zone
            assert not reasons(records)
