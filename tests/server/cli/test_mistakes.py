"""What a newcomer gets wrong on the command line is answered in words, with the remedy, and never with a traceback."""

import os
import subprocess
from pathlib import Path

import pytest

from incident_commander.fixes.consensus.keys import FileKeys, Keyring
from tests.forked import run_command
from tests.running import REPOSITORY
from tests.telemetry.json_server import Reply, json_server

pytestmark = pytest.mark.usefixtures("processes")


def run(folder: Path, *arguments: str, **settings: str) -> subprocess.CompletedProcess[str]:
    """Run the command in an empty folder."""
    env = {"PATH": os.environ["PATH"], "HOME": str(folder), "PYTHONPATH": str(REPOSITORY), **settings}
    return run_command(arguments, env, folder)


@pytest.mark.parametrize(
    ("setting", "value", "remedy"),
    [
        ("IC_PORT", "eight", "correct or unset it"),
        ("IC_NOTIFY_URLS", "mailto://me", 'is not JSON; write a value such as ["one", "two"]'),
        ("IC_VOTERS", "apart", "correct or unset it"),
        ("IC_VOTER_KEYS", "vault:x", "correct or unset it"),
        ("IC_AI", "yes", "correct or unset it"),
        ("IC_AI_GUARDRAIL", "no-version", "as `ID:VERSION`"),
        ("IC_AI_REGION", "Frankfurt", "such as `eu-west-1`"),
        ("IC_MODEL_IDS", "nova", 'is not JSON; write a value such as {"name": "value"}'),
        ("IC_AGENTCORE_NAMESPACE", "/incidents", "`{actorId}` is replaced by the service"),
        ("IC_RUNBOOKS_DIR", "nowhere", "'nowhere'"),
        ("IC_AI_BUDGET_DAY_USD", "-1", "correct or unset it"),
    ],
)
def test_a_setting_that_cannot_be_is_named_with_its_remedy(
    tmp_path: Path, setting: str, value: str, remedy: str
) -> None:
    done = run(tmp_path, "doctor", **{setting: value})
    assert done.returncode == 2
    assert setting in done.stderr
    assert remedy in done.stderr
    assert "Traceback" not in done.stderr


@pytest.mark.parametrize(
    ("setting", "file", "says"),
    [
        (
            "IC_POLICY_FILE",
            'name = "shop"\n\n[[rules]]\nid = "scale"\nactons = ["scale_out"]\ndecision = "allow"\n',
            "reviewed.toml:5: rules.0.actons: unknown key; do you mean 'actions'?\n",
        ),
        (
            "IC_RESOURCES_FILE",
            '[[resources]]\nservice = "checkout"\ntype = "webhook"\nurl = "https://ops.example.com"\nsecert = "ops"\n',
            "reviewed.toml:5: resources.0.secert: unknown key; do you mean 'secret'?\n",
        ),
        (
            "IC_NOTIFY_FILE",
            '[people.ana]\nnotify = "json://ana.example"\n\n[[routes]]\nnotify = "anna"\n',
            "reviewed.toml:5: a route notifies 'anna', which is not a person, schedule, team or channel; "
            "do you mean 'ana'?\n",
        ),
    ],
)
def test_a_typo_in_a_reviewed_file_refuses_the_start_with_its_line(
    tmp_path: Path, setting: str, file: str, says: str
) -> None:
    (tmp_path / "reviewed.toml").write_text(file)
    done = run(tmp_path, "up", **{setting: "reviewed.toml"})
    assert (done.returncode, done.stdout, done.stderr) == (2, "", says)
    assert not (tmp_path / ".data").exists()


def test_doctor_says_who_would_be_notified_now(tmp_path: Path) -> None:
    people = "".join(f'[people.{name}]\nnotify = "pagerduty://{name * 8}@token"\n' for name in ("ana", "ben"))
    (tmp_path / "notify.toml").write_text(f'{people}[[routes]]\nnotify = "ana"\nthen = "ben"\n')
    told = run(tmp_path, "doctor", IC_NOTIFY_FILE="notify.toml").stdout
    assert "A critical alert would notify ana: pagerduty (1); then ben: pagerduty (1)" in told


def test_a_data_folder_that_cannot_be_is_down(tmp_path: Path) -> None:
    (tmp_path / "taken").write_text("a file")
    for name in ("taken", "taken/below"):
        done = run(tmp_path, "doctor", IC_DATA_DIR=name)
        assert done.returncode == 1
        assert "is not a folder; set IC_DATA_DIR to one" in done.stdout


def test_models_are_told_with_what_they_may_cost_and_an_unknown_name_is_down(tmp_path: Path) -> None:
    assert "only the built-in checks are used; set IC_AI=aws" in run(tmp_path, "doctor").stdout
    done = run(tmp_path, "doctor", IC_AI="aws", IC_AI_REGION="eu-west-1")
    assert "Bedrock in eu-west-1, at most 0.50 USD an incident, 10 USD a day" in done.stdout
    done = run(tmp_path, "doctor", IC_AI="aws", IC_MODEL_IDS='{"nova-mini": "x"}')
    assert done.returncode == 1
    assert "IC_MODEL_IDS names nova-mini; the models are nova-micro" in done.stdout


@pytest.mark.parametrize(
    ("setting", "value", "says"),
    [
        ("IC_SQS_QUEUE_URLS", '["incidents"]', "IC_SQS_QUEUE_URLS has 'incidents'; give a queue's URL, such as"),
        ("IC_CLOUDWATCH_METRICS", "gone.toml", "gone.toml cannot be read"),
    ],
)
def test_a_queue_or_a_file_of_metrics_that_is_none_refuses_the_start(
    tmp_path: Path, setting: str, value: str, says: str
) -> None:
    done = run(tmp_path, "up", **{setting: value})
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.startswith(says)
    assert not (tmp_path / ".data").exists()


def test_an_unknown_name_of_a_model_refuses_the_start(tmp_path: Path) -> None:
    done = run(tmp_path, "up", IC_MODEL_IDS='{"nova-mini": "x"}')
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.startswith("IC_MODEL_IDS names nova-mini; the models are nova-micro")
    assert not (tmp_path / ".data").exists()


def test_voters_are_told_with_their_keys_and_a_key_that_others_may_read_is_down(tmp_path: Path) -> None:
    done = run(tmp_path, "doctor", IC_VOTERS="processes")
    assert "each in a process of its own, keys in files; 5 of 5 keys are created at the next start" in done.stdout
    keys = tmp_path / ".data" / "keys"
    assert not keys.exists()
    Keyring.load(FileKeys(keys), keys)
    assert "together in one process, keys in files\n" in run(tmp_path, "doctor").stdout
    (keys / "diagnosis.pem").chmod(0o644)
    done = run(tmp_path, "doctor")
    assert done.returncode == 1
    assert "diagnosis.pem may be read or written by others" in done.stdout


def test_a_routing_key_that_nothing_can_send_by_is_told_and_not_shown(tmp_path: Path) -> None:
    done = run(tmp_path, "doctor", IC_PAGERDUTY_ROUTING_KEYS=f'["{"a" * 32}", "too-short-a-key"]')
    assert "has 1 invalid key; each key must be 32 characters long" in done.stdout
    assert "too-short-a-key" not in done.stdout + done.stderr


@pytest.mark.parametrize("server", ["nowhere", "http://[::1", "http://127.0.0.1:9"])
def test_a_server_that_cannot_be_reached_is_an_error_in_words(tmp_path: Path, server: str) -> None:
    done = run(tmp_path, "scenario", "run", "memory_leak", "--seed", "1", "--json", "--server", server)
    assert (done.returncode, done.stdout) == (1, "")
    assert "the run did not finish" in done.stderr
    assert "Traceback" not in done.stderr


def test_a_server_that_needs_a_sign_in_is_answered_with_the_token_to_set(tmp_path: Path) -> None:
    with json_server() as server:
        server.answer = lambda _: Reply(status=401)
        done = run(tmp_path, "scenario", "run", "memory_leak", "--seed", "1", "--server", server.url)
    assert done.returncode == 1
    assert "set IC_API_TOKEN" in done.stderr


def test_an_unknown_scenario_is_refused_with_the_known_ones(tmp_path: Path) -> None:
    done = run(tmp_path, "scenario", "run", "nope", "--seed", "1", "--json")
    assert (done.returncode, done.stdout) == (2, "")
    assert "memory_leak" in done.stderr


@pytest.mark.parametrize(
    ("options", "says"),
    [(["--account", "shop"], "give --iam too"), (["--iam", "--aws"], "give one of them")],
)
def test_options_of_doctor_that_do_not_go_together_are_refused(tmp_path: Path, options: list[str], says: str) -> None:
    done = run(tmp_path, "doctor", *options)
    assert (done.returncode, done.stdout) == (2, "")
    assert says in " ".join(done.stderr.split())


def test_doctor_checks_everything_else_if_an_optional_setting_is_invalid(tmp_path: Path) -> None:
    done = run(tmp_path, "doctor", IC_AI_BUDGET_DAY_USD="-1")
    assert (done.returncode, "operator token" in done.stdout) == (2, True)
    assert "IC_AI_BUDGET_DAY_USD" in done.stderr
