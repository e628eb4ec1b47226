"""Real incidents have hands only where a resources file is named, and it alone says what is live."""

from pathlib import Path

import pytest
from pydantic import SecretStr

from incident_commander.core.settings import Settings
from incident_commander.platforms.aws.actions import ResourcesError
from incident_commander.platforms.aws.doctor import check_resources_file
from incident_commander.server.composition import build_commander

FILE = """
[[resources]]
service = "checkout"
type = "webhook"
url = "https://ops.example.com/run"
secret = "ops"
actions = ["runbook"]
"""


def test_without_a_resources_file_nothing_real_can_be_acted_on(tmp_path: Path) -> None:
    assert build_commander(Settings(data_dir=tmp_path)).executor is None
    assert check_resources_file(None, {}).state == "off"


async def test_with_one_there_is_an_executor_to_be_closed(tmp_path: Path) -> None:
    (tmp_path / "resources.toml").write_text(FILE)
    executor = build_commander(Settings(data_dir=tmp_path, resources_file=tmp_path / "resources.toml")).executor
    assert executor is not None
    await executor.close()


def test_a_typo_in_it_refuses_the_start_with_its_line(tmp_path: Path) -> None:
    (tmp_path / "resources.toml").write_text(FILE.replace("secret", "secert"))
    with pytest.raises(ResourcesError, match=r"resources.toml:\d+: "):
        build_commander(Settings(data_dir=tmp_path, resources_file=tmp_path / "resources.toml"))
    assert check_resources_file(tmp_path / "resources.toml", {}).state == "down"


def test_doctor_tells_what_is_live_and_which_secret_is_missing(tmp_path: Path) -> None:
    path = tmp_path / "resources.toml"
    path.write_text(FILE)
    missing = check_resources_file(path, {})
    assert (missing.state, missing.detail) == ("down", "IC_RUNBOOK_SECRETS lacks ops")
    secrets = {"ops": SecretStr("s")}
    assert check_resources_file(path, secrets).detail.endswith("1 resource, all actions are dry runs")
    path.write_text('live = ["runbook"]\n' + FILE)
    assert check_resources_file(path, secrets).detail.endswith("1 resource, live: runbook")
