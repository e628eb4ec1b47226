"""CI runs the tests of what can do harm, however long they take."""

import re
import subprocess
import sys

import pytest

from incident_commander.core.fixes.action_names import ACTION_NAMES, PLATFORM_ACTIONS
from tests.harm import MARKS
from tests.loopback.aws.cases import CATALOGUE
from tests.running import REPOSITORY
from tests.suites import SUITES, TESTS

pytestmark = pytest.mark.usefixtures("processes")

JOURNEYS = (
    "tests/e2e/test_first_fix.py::test_a_new_admin_gets_a_host_fixed_from_the_pages_alone",
    "tests/compatibility/test_previous_release.py"
    "::test_an_escalation_an_approval_and_a_running_action_of_the_previous_release_continue",
)


def run_pytest(*arguments):
    command = [sys.executable, "-m", "pytest", "-q", "-c", "pyproject.toml", *arguments]
    return subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True, check=False)


@pytest.fixture(scope="module")
def in_ci():
    """The names of the tests that CI selects from the files that matter here, and what their marks claim."""
    suites = [
        f"--suite={word}" for word in (REPOSITORY / ".ci/run").read_text().splitlines()[-1].split() if word in SUITES
    ]
    files = {file for file in TESTS.rglob("test_*.py") if re.search(r"mark\.(succeeds|refuses)", file.read_text())}
    files |= {REPOSITORY / journey.partition("::")[0] for journey in JOURNEYS}
    collected = run_pytest("--collect-only", "--list-actions", "-m", "not full", *suites, *sorted(files))
    assert collected.returncode == 0, collected.stdout
    return {line.partition("[")[0] for line in collected.stdout.splitlines()}


def test_every_action_of_every_platform_has_a_success_and_a_refusal_in_ci(in_ci):
    actions = {(platform, name) for platform, names in PLATFORM_ACTIONS.items() for name in names}
    actions |= {("aws", name) for name, entry in CATALOGUE.actions.items() if entry.on}
    assert {name for _, name in actions} == set(ACTION_NAMES)
    missing = [
        f'@pytest.mark.{mark}("{platform}", "{name}")'
        for platform, name in sorted(actions)
        for mark in MARKS
        if f"{mark} {platform} {name}" not in in_ci
    ]
    assert not missing, f"CI needs a test that is not `full` for each of these marks: {', '.join(missing)}"


@pytest.mark.parametrize("journey", JOURNEYS)
def test_ci_runs_the_journey(in_ci, journey):
    assert journey in in_ci


def test_a_test_fails_if_it_does_not_do_what_its_mark_says(tmp_path):
    file = tmp_path / "test_idle.py"
    file.write_text('import pytest\n@pytest.mark.refuses("hosts", "restart")\ndef test_idle(): ...\n')
    ran = run_pytest(f"--confcutdir={tmp_path}", file)
    assert (ran.returncode, "did not happen: refuses hosts restart." in ran.stdout) == (1, True)
