"""Runs `scripts/lab cure` on the example with a scripted model, from the alert to the repeat without a model."""

import json
import os
import shutil
import subprocess
import sys

import pytest

from incident_commander.llm.chat import ToolUse
from tests.llm.model_server import model_server
from tests.llm.scripted import Sent, answer, undecided, writing

from ..example.system import SYSTEM
from ..isolation import PROJECT
from ..runs import cure_folder

SCRIPT = "if touch /var/tmp/outside; then exit 1; fi\nrm /var/spool/shop/lock"
"""It cures the fault only if it cannot write outside of the shop's folders."""


def _blame_lock(sent: Sent) -> ToolUse:
    lines = [line for line in sent.lines("errors") if "/var/spool/shop/lock" in line]
    return answer("cause", lines[0], explanation="A stale lock fails each order.") if lines else undecided()


@pytest.mark.full
@pytest.mark.timeout(1800)
@pytest.mark.usefixtures("external_programs")
def test_a_written_command_cures_a_fault_and_cures_it_again_without_a_model() -> None:
    programs = ("podman", "prometheus", "prometheus-alertmanager", "sshd", "logrotate", "nft")
    if os.geteuid() or not all(map(shutil.which, programs)) or subprocess.run(["unshare", "--net", "true"]).returncode:
        pytest.skip(f"A live run needs root, namespaces and these programs: {', '.join(programs)}.")
    command = [sys.executable, "-m", "tests.lab", "cure", "example", "stale-lock", "--json"]
    with model_server(writing(_blame_lock, SCRIPT, place="as the user shop")) as model:
        printed = subprocess.check_output(command, cwd=PROJECT, env=os.environ | model.variables)
    result = json.loads(printed)
    (outcome,) = result["faults"]
    for played in (outcome, outcome["repeat"]):
        assert [(fix["kind"], fix["user"], fix["written_text"]) for fix in played["attempts"]] == [
            ("command", "shop", SCRIPT)
        ]
    counts = [result["totals"][name] for name in ("cured", "cured_with_command", "cured_with_root", "cured_again")]
    assert counts == [1, 1, 0, 1]
    assert sum(sent.is_writing for sent in model.sent) == 1
    assert "rm /var/spool/shop/lock" in (cure_folder(SYSTEM, "stale-lock") / "host.log").read_text()
