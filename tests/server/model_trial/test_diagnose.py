import json
import re
from pathlib import Path

import pytest

from incident_commander.llm.chat import ToolUse
from incident_commander.server.model_trial import trial
from tests.bench.causes.made_up import write_case
from tests.llm.model_server import HttpError, model_server
from tests.llm.scripted import Sent, answer, choosing, inventing, undecided
from tests.running import REPOSITORY

from .cases import TELLING, reading, run, write_unfamiliar

pytestmark = pytest.mark.usefixtures("long_computation")

CONFIRMED = REPOSITORY / "tests/diagnosis/recorded/othershop/config/data"


def without_seconds(text: str) -> str:
    return re.sub(r" in\s+\d+\.\d+\s+s\.", "", text)


def refusing(sent: Sent) -> str:
    raise HttpError(500, "the model is not loaded")


def test_the_local_result_is_unchanged_and_is_followed_by_the_models_suggestion(tmp_path: Path) -> None:
    case = write_unfamiliar(tmp_path, line=f"the {TELLING} by ann@example.org")
    (tmp_path / "runbooks").mkdir()
    (tmp_path / "runbooks" / "shop.md").write_text("# error_ratio of shop\n\nIf shop has errors, ask the tariff team.")
    with model_server(reading) as server:
        env = server.variables | {"IC_RUNBOOKS_DIR": str(tmp_path / "runbooks"), "IC_DATA_DIR": str(tmp_path / "own")}
        env["IC_MCP_SERVERS_FILE"] = str(tmp_path / "never-read.toml")
        result = run("diagnose", case, "--with-model", "--record", tmp_path / "answers", env=env)
    assert result.exit_code == 0, result.output
    local, _, said = without_seconds(result.stdout).partition("\nINVESTIGATION BY THE MODEL (scripted, live)")
    assert local == without_seconds(run("diagnose", case).stdout)
    assert re.search(rf"Suggested by the model: .* mail \(high confidence\)\.\n.*\n +Evidence: .*{TELLING}", said)
    assert re.search(r"Tokens: +[1-9].*\nCost: +unpriced\nTime: ", said)
    assert "Asking: What caused this incident?" in result.stderr
    assert "ask the tariff team" in server.sent[0].text
    assert "ann@example.org" not in f"{server.requests}{(tmp_path / 'answers').read_text()}"
    assert not (tmp_path / "own").exists()

    replayed = run("diagnose", case, "--replay", tmp_path / "answers", env={"IC_AI": "not even valid"})
    assert replayed.exit_code == 0, replayed.output
    assert without_seconds(replayed.stdout) == without_seconds(result.stdout).replace("live)", "recorded)")


def test_the_json_gains_one_field_which_lists_invented_citations(tmp_path: Path) -> None:
    case = write_unfamiliar(tmp_path)
    with model_server(inventing) as server:
        found = json.loads(run("diagnose", case, "--with-model", "--json", env=server.variables).stdout)
    said = found.pop("model")
    assert found | {"seconds": 0} == json.loads(run("diagnose", case, "--json").stdout) | {"seconds": 0}
    assert (said["suggestions"], said["failures"], said["calls"]) == ([], [], len(server.sent))
    assert {each["invented"][0] for each in said["rejected"]} == {"FATAL the ledger volume is corrupt"}
    assert (said["spent"]["usd"], said["spent"]["unpriced_calls"]) == (None, len(server.sent))


def test_the_model_is_asked_about_a_confirmed_cause_only_on_request() -> None:
    with model_server(lambda sent: undecided()) as server:
        result = run("diagnose", CONFIRMED, "--with-model", env=server.variables)
        assert "The model was not asked, because the cause is confirmed." in result.stdout
        assert not server.requests
        result = run("diagnose", CONFIRMED, "--with-model", "--even-if-confirmed", env=server.variables)
    assert result.stdout.startswith("CONFIRMED")
    assert "The model cannot tell what the cause is." in result.stdout


def test_the_json_has_the_possible_fixes_and_the_choice() -> None:
    def blaming_the_change(sent: Sent) -> ToolUse:
        line = next(each for each in sent.lines("changes") if each.startswith("rooms: "))
        return answer("cause", line, kind="bad_config")

    with model_server(choosing(blaming_the_change, "Roll back")) as server:
        result = run("diagnose", CONFIRMED, "--with-model", "--even-if-confirmed", "--json", env=server.variables)
    said = json.loads(result.stdout)["model"]
    action = said["fix"]["plan"]["action"]
    assert (action["name"], action["target"], said["fix"]["withheld"]) == ("rollback", "rooms", "")
    assert action in said["possible_fixes"]
    assert said["suggestions"][0]["actions"][0] == action


def test_a_models_text_cannot_control_the_terminal_and_is_replayed_whatever_it_contains(tmp_path: Path) -> None:
    case, odd = write_unfamiliar(tmp_path), "red\x1b[m\x9b\u202e\u2028\r\nCONFIRMED"
    turns = iter((ToolUse(name=odd, input={}), ToolUse(name="search_logs", input='{"component": NaN, "a": "\\ud800"}')))
    with model_server(lambda sent: next(turns, None) or undecided(odd)) as server:
        result = run("diagnose", case, "--with-model", "--record", tmp_path / "answers", env=server.variables)
    assert re.search("Why: +red", result.stdout)
    assert result.output.replace("\n", "").isprintable()
    assert "\nCONFIRMED" not in result.output
    assert run("diagnose", case, "--replay", tmp_path / "answers").exit_code == 0


def test_a_failed_run_says_why_and_can_be_continued(tmp_path: Path) -> None:
    case, file = write_unfamiliar(tmp_path), tmp_path / "answers"
    look = ToolUse(name="search_logs", input={})
    with model_server(lambda sent: refusing(sent) if sent.lines("log lines") else look) as server:
        failed = run("diagnose", case, "--with-model", "--record", file, env=server.variables)
        assert failed.exit_code == 0
        assert re.search(r"Failed calls\n.*the model is not loaded", failed.stdout, re.DOTALL)
        file.write_bytes(f'{file.read_text()}{{"request": "ab'.replace("\n", "\r\n").encode("utf-16"))
        assert "2, of which 1 failed" in run("diagnose", case, "--replay", file).stdout
        server.script, server.sent = choosing(reading, "nothing"), []
        run("diagnose", case, "--replay", file, "--record", file, env=server.variables)
    asked = [(bool(each.lines("log lines")), bool(each.lines("possible actions"))) for each in server.sent]
    assert asked == [(True, False), (True, True)], "only the failed call and the choice of a fix were sent"
    assert "Suggested by the model" in run("diagnose", case, "--replay", file).stdout

    other = run("diagnose", write_unfamiliar(tmp_path / "other", line="another line"), "--replay", file)
    assert other.exit_code == 1
    assert "not in the file of recorded answers" in other.stdout
    assert "has no answer to 1 request" in other.stderr


HEADER = '{"model_answers": 1}\n'
UNUSED = {"IC_AI": "openai", "IC_AI_BASE_URL": "http://127.0.0.1:9/v1", "IC_AI_MODEL": "unused"}


@pytest.mark.parametrize(
    ("options", "content", "env", "message"),
    [
        ("--with-model", "", {}, "No language model is configured."),
        ("--record FILE", "", {}, "require --with-model"),
        ("--replay FILE/absent", "", {}, "cannot be read"),
        ("--replay FILE", '{"verdict": "likely"}', {}, "is not a file of recorded answers"),
        ("--replay FILE", f"{HEADER}broken\n{{}}", {}, "Line 2 of"),
        ("--with-model --record FILE", "my notes", UNUSED, "already exists"),
        ("--with-model --record FILE/below", "", UNUSED, "cannot be written"),
        ("--replay FILE --record FILE.other", HEADER, UNUSED, "give the same file"),
    ],
)
def test_a_run_that_cannot_be_made_is_refused_at_once(
    tmp_path: Path, options: str, content: str, env: dict[str, str], message: str
) -> None:
    write_case(tmp_path, {"service": "shop"})
    (file := tmp_path / "answers").write_text(content)
    arguments = [each.replace("FILE", str(file)) for each in options.split()]
    result = run("diagnose", tmp_path / "data", *arguments, env=env)
    assert (result.exit_code, result.stdout, file.read_text()) == (2, "", content)
    assert message in result.stderr


def test_a_missing_package_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(trial, "find_spec", lambda name: None)
    result = run("diagnose", write_unfamiliar(tmp_path), "--replay", tmp_path / "answers")
    assert result.exit_code == 2
    assert "Install incident-commander[" in result.stderr


def test_a_cluster_dump_without_an_alert_is_refused(tmp_path: Path) -> None:
    (tmp_path / "kubernetes.json").write_text('{"kind": "List", "items": []}')
    result = run("diagnose", tmp_path, "--with-model")
    assert result.exit_code == 2
    assert "alert.json" in result.stderr
