"""Small labelled sets."""

import json
from pathlib import Path

from typer.testing import CliRunner, Result

from incident_commander.bench.commands import app


def write_case(folder: Path, truth: dict[str, object], failing: str | None = "shop") -> None:
    """A case whose alert is about shop. The failing service has errors since one minute after a deploy."""
    data = folder / "data"
    (data / "context").mkdir(parents=True)
    alert = {"service": "shop", "metric": "error_ratio", "fired_at": "2026-03-02T10:05:00Z", "summary": "errors"}
    (data / "alert.json").write_text(json.dumps(alert))
    rows = [
        f"2026-03-02T{9 + minute // 60:02d}:{minute % 60:02d}:00Z,{service},error_ratio,"
        f"{0.5 if minute >= 60 and service == failing else 0.001}"
        for minute in range(66)
        for service in ("shop", "mail")
    ]
    (data / "metrics.csv").write_text("\n".join(("timestamp,service,metric,value", *rows)))
    deploy = {"timestamp": "2026-03-02T09:59:00Z", "service": failing, "commit_sha": "1234567890abcdef"}
    (data / "context" / "deploys.json").write_text(json.dumps([deploy] if failing else []))
    (folder / "ground_truth.json").write_text(json.dumps(truth))


def bench_causes(*arguments: object) -> Result:
    """Run the command without the practice company."""
    return CliRunner().invoke(app, ["causes", "--seeds", "0", *map(str, arguments)])
