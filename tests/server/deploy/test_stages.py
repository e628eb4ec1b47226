"""The file of stages gives a valid stage, or a message that names the mistake."""

import pytest

from incident_commander.server.deploy import synthesis
from incident_commander.server.deploy.availability import list_region_limitations
from incident_commander.server.deploy.cost import estimate_stage_cost
from incident_commander.server.deploy.stages import DeploymentStage, StageError, load_stage
from tests.running import REPOSITORY

from ..operating.commands import run
from .account import EXAMPLE

SETTING, BUDGET = 'IC_AWS_REGIONS = ["eu-west-1"]', "budget_usd = 600"


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "cp1252"])
def test_a_file_from_windows_gives_the_same_stage(tmp_path, encoding):
    (tmp_path / "stages.toml").write_text(f"# Zürich\n{EXAMPLE.read_text()}", encoding, newline="\r\n")
    assert load_stage(tmp_path / "stages.toml", "staging") == load_stage(EXAMPLE, "staging")


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        (BUDGET, "budget = 600", ":23: production.budget: unknown key; do you mean 'budget_usd'"),
        (BUDGET, "budget_usd = $600", "is not TOML"),
        (BUDGET, f"{BUDGET}\nmin_tasks = 1", "min_tasks: .* 2"),
        (BUDGET, f"{BUDGET}\nmin_acu = 8", "at least min_tasks and min_acu"),
        (BUDGET, f"{BUDGET}\ncpus = 4", "memory_gb of 8 to 30"),
        ('region = "eu-west-1"', 'region = "eu-west-9"', "the region eu-west-9 is not known; do you mean 'eu-west-"),
        ("[production", "[produktion", "do you mean 'produktion'"),
        ("acm:us-east-1", "acm:eu-west-1", "pages_certificate: .*us-east-1"),
        (SETTING, 'IC_AWS_REGION = "eu-west-1"', ":26: .*do you mean 'IC_AWS_REGIONS'"),
        (SETTING, 'IC_AI = "yes"', "IC_AI: .*'aws'"),
        (SETTING, "IC_PORT = 80", "the stack sets it"),
        (SETTING, 'IC_ARCHIVE_DIR = "archive"', "the stack sets it"),
        (SETTING, 'IC_POLICY_FILE = "missing.toml"', "missing.toml is not in the folder"),
        (SETTING, 'IC_LOKI_TOKEN = "hunter2"', "Secrets Manager"),
        (SETTING, 'IC_LOKI_URL = "https://me:hunter2@loki.test"', "Secrets Manager"),
        ('"arn:aws:secretsmanager', '"hunter2', "secrets.IC_NOTIFY_URLS"),
    ],
)
def test_a_mistake_is_named_without_showing_a_secret(tmp_path, old, new, message):
    (tmp_path / "stages.toml").write_text(EXAMPLE.read_text().replace(old, new))
    with pytest.raises(StageError, match=message) as refused:
        load_stage(tmp_path / "stages.toml", "production")
    assert "hunter2" not in str(refused.value)


def test_the_settings_of_the_deploying_machine_do_not_reach_the_tasks(monkeypatch):
    monkeypatch.setenv("IC_AI", "aws")
    assert load_stage(EXAMPLE, "staging").task_settings(EXAMPLE.parent).ai == "off"


def test_a_budget_below_the_idle_cost_is_pointed_out():
    assert (
        "below the idle cost"
        in estimate_stage_cost(load_stage(EXAMPLE, "staging").model_copy(update={"budget_usd": 9}))[-1]
    )


def test_models_that_the_region_lacks_are_pointed_out():
    stage = load_stage(EXAMPLE, "staging").model_copy(update={"region": "sa-east-1", "settings": {"IC_AI": "aws"}})
    (line,) = list_region_limitations(stage, stage.task_settings(EXAMPLE.parent))
    assert line.startswith("Bedrock does not offer nova-micro, nova-lite, nova-pro in sa-east-1; ")


def test_the_command_names_a_missing_file_and_the_missing_extra(capsys, monkeypatch, tmp_path):
    monkeypatch.setattr(synthesis, "find_spec", lambda name: None)
    status, output = run(capsys, "deploy", "staging", "--file", str(tmp_path / "none.toml"))
    assert (status, "start from packaging/stages.toml" in output) == (2, True)
    status, output = run(capsys, "deploy", "staging", "--file", str(EXAMPLE))
    assert (status, "incident-commander[deploy]" in output) == (1, True)


def test_every_key_is_documented():
    text = (REPOSITORY / "docs/reference/file-formats.md").read_text().partition("## Stages file")[2]
    assert [key for key in DeploymentStage.model_fields if f"| `{key}` |" not in text] == ["name"]


def test_a_stage_can_turn_retention_on(tmp_path):
    (tmp_path / "stages.toml").write_text(EXAMPLE.read_text().replace(SETTING, "IC_RETENTION_DAYS = 30"))
    assert load_stage(tmp_path / "stages.toml", "production").environment()["IC_RETENTION_DAYS"] == "30"
