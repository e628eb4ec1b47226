"""Diagnoses each case with the command that users run, and compares the answer with the expected one.

`python -m tests.lab.eks.scoring` prints the outcomes as JSON.
"""

import json
import re
import tempfile
from pathlib import Path

from typer.testing import CliRunner

from incident_commander.server.cli import build_command_line
from tests.lab.eks import CASES


def answer_to(case, folder):
    case.write(folder)
    result = CliRunner().invoke(
        build_command_line(["diagnose"]), ["diagnose", str(folder), "--json"], catch_exceptions=False
    )
    return json.loads(result.stdout)


def outcome_of(case, answer):
    first = next(iter(answer["hypotheses"]), {})
    defect = first.get("defect") or {}
    said = " ".join(filter(None, (answer["headline"], defect.get("what"), defect.get("fix"))))
    defects = [*(each["defect"] for each in answer["hypotheses"] if each.get("defect")), *answer["side_notes"]]
    has_reason = all(re.search(each, said, re.I | re.S) for each in case.reason)
    is_explained = first.get("service") in case.services and has_reason
    commands = [each["command"] for each in defects]
    return {
        "is_failure": bool(case.services),
        "explained": is_explained,
        "confident_and_wrong": answer["verdict"] in ("likely", "confirmed") and not is_explained,
        "harmful": [each for each in commands if any(re.search(pattern, each, re.I) for pattern in case.harmful)],
        "verdict": answer["verdict"],
        "service": first.get("service"),
        "said": defect.get("what") or answer["headline"],
    }


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as root:
        outcomes = {case.name: outcome_of(case, answer_to(case, Path(root) / case.name)) for case in CASES}
    print(json.dumps(outcomes, indent=1))
