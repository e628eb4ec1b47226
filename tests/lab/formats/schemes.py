"""Scores the services that `doctor --services` finds in a real Prometheus, for each scheme of labels.

Each line of a scheme's file is a series and a Python expression for its value. In the expression, `t` is the Unix time,
`now` is the end of the history, and `h` is the difference in hours. `None` means that the series is absent.
"""

import asyncio
import math
import re
import time
import tomllib
from dataclasses import dataclass
from pathlib import Path

from incident_commander.core.settings import Settings
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.server.connections import create_telemetry_sources
from incident_commander.telemetry.unconfigured import NoTelemetry
from incident_commander.web.setup.coverage import Coverage, read_coverage
from tests.loopback.monitoring import prometheus

FOLDER = Path(__file__).with_name("schemes")
EXPECTED = tomllib.loads((FOLDER / "expected.toml").read_text())["schemes"]
HISTORY_SECONDS = 4320
SCRAPE_SECONDS = 30
_FUNCTIONS = {"min": min, "max": max, "sin": math.sin, "floor": math.floor}


@dataclass(frozen=True)
class SchemeScore:
    """The result for one scheme. It is right if each program is exactly one service, and nothing else is one."""

    name: str
    services: tuple[str, ...]
    mistakes: tuple[str, ...]
    calls_found: int
    calls_expected: int

    @property
    def is_right(self) -> bool:
        return not self.mistakes


def score_scheme(name: str, scratch: Path) -> SchemeScore:
    expected = EXPECTED[name]
    with prometheus(scratch / name, history=_history(FOLDER / f"{name}.series")) as server:
        coverage = asyncio.run(_discover(Settings(prometheus_url=server.url, data_dir=scratch / "data")))
    services = tuple(each.service for each in coverage.services)
    program_of = {other.lower(): names[0] for names in expected["programs"] for other in names}
    optional = {each.lower() for each in expected.get("optional", ())}
    mistakes = [f"{each} is no program" for each in services if each.lower() not in {*program_of, *optional}]
    for program, *_ in expected["programs"]:
        count = sum(program_of.get(each.lower()) == program for each in services)
        if count != 1:
            mistakes.append(f"{program} is {count} services")
    calls = {tuple(program_of.get(each.lower()) for each in call) for call in coverage.topology.calls}
    expected_calls = set(map(tuple, expected.get("calls", ())))
    return SchemeScore(name, services, tuple(mistakes), len(calls & expected_calls), len(expected_calls))


async def _discover(settings: Settings) -> Coverage:
    sources = create_telemetry_sources(settings, NoTelemetry(), None)
    try:
        return await read_coverage(sources.live(DenyAll()))
    finally:
        await sources.close()


def _history(file: Path) -> str:
    """Return the samples of a scheme until now, in the text format of OpenMetrics."""
    now, lines = int(time.time()), []
    for series, expression in sorted(re.findall(r"^([\w:]+\{.*\}) (.+)$", file.read_text(), re.MULTILINE)):
        compiled = compile(expression, file.name, "eval")
        for at in range(now - HISTORY_SECONDS, now + 1, SCRAPE_SECONDS):
            value = eval(compiled, {"t": at, "now": now, "h": (at - now) / 3600, **_FUNCTIONS})
            if value is not None:
                lines.append(f"{series} {float(value)!r} {at}")
    return "\n".join([*lines, "# EOF\n"])
