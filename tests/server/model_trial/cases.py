"""Small cases whose cause no rule knows, and the commands that ask a model about them."""

import json
from pathlib import Path

from typer.testing import CliRunner, Result

from incident_commander.server.cli import build_command_line
from tests.bench.causes.made_up import write_case
from tests.llm.scripted import citing

TELLING = "tariff table was retired"
reading = citing(TELLING, "bad_config")


def write_unfamiliar(folder: Path, service: str | None = "mail", line: str = f"the {TELLING}") -> Path:
    """Shop has errors, and its dependency mail logs one unfamiliar line. Returns the folder to diagnose."""
    write_case(folder, {"service": service, "kinds": ["bad_config"] if service else []})
    data = folder / "data"
    (data / "context" / "deploys.json").unlink()
    topology = {"services": [{"name": "shop"}, {"name": "mail"}], "calls": [["shop", "mail"]]}
    (data / "context" / "topology.json").write_text(json.dumps(topology))
    logged = {"timestamp": "2026-03-02T10:00:10Z", "service": "mail", "severity_text": "INFO", "msg": line}
    (data / "logs.ndjson").write_text(json.dumps(logged))
    return data


def run(*arguments: object, env: dict[str, str] | None = None) -> Result:
    return CliRunner().invoke(build_command_line([str(arguments[0])]), [*map(str, arguments)], env=env)
