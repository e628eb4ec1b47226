"""`notify import` and `notify undo`."""

import re

import pytest
from typer.testing import CliRunner

from incident_commander.core.configuration.secret_key import build_database
from incident_commander.core.settings import read_settings
from incident_commander.server.cli.operations.notify import app
from tests.core.store.databases import migrate_from_template

from .mock_api import KEY, Reply, serving
from .mock_pagerduty import pagerduty

pytestmark = pytest.mark.usefixtures("long_computation")


@pytest.fixture
def api(tmp_path, monkeypatch):
    monkeypatch.setenv("IC_DATA_DIR", str(tmp_path))
    build_database(read_settings())
    migrate_from_template(read_settings().resolved_database_url())
    with serving(pagerduty()) as served:
        yield served


def run(api, *options, key=KEY):
    result = CliRunner().invoke(
        app, ["import", "pagerduty", "--url", api.address, *options], env={"IMPORT_API_KEY": key}
    )
    assert not key or key not in result.output
    return result.exit_code, result.output


def test_an_import_is_saved_only_on_request_and_can_be_undone(api):
    code, output = run(api)
    assert (code, "are identical." in output, "Nothing was saved." in output) == (0, True, True)
    assert "The import was saved." in run(api, "--save", "--yes")[1]
    assert "Nothing would change" in run(api, "--save")[1]
    assert CliRunner().invoke(app, ["undo"]).exit_code == 2
    assert "The last change was undone." in CliRunner().invoke(app, ["undo", "--yes"]).output
    assert "people: Person 0" in run(api)[1]


def test_without_a_database_the_account_is_not_read(api, tmp_path, monkeypatch):
    monkeypatch.setenv("IC_DATA_DIR", str(tmp_path / "empty"))
    code, output = run(api)
    assert (code, "there is no database" in output, api.requests) == (2, True, [])


def test_a_pair_of_people_is_confirmed_with_an_option(api):
    run(api, "--save", "--yes")
    code, output = run(api, "--same-person", "Person 0=Person 1")
    assert (code, "Person 1 cannot be the same person as two users" in output) == (2, True)


def test_a_question_is_answered_with_an_option(api):
    router = {"sets": [{"id": "start", "rules": []}], "catch_all": {"actions": {"route_to": "unrouted"}}}
    api.paths["/event_orchestrations"] = {"orchestrations": [{"id": "E1", "name": "Shop"}]}
    api.paths["/event_orchestrations/E1"] = {"orchestration": {"id": "E1", "name": "Shop"}}
    api.paths["/event_orchestrations/E1/router"] = {"orchestration_path": router}
    output = run(api)[1]
    assert "The routes are unproven, because" in output
    question = re.search(r"--matcher '?(\w+)=", output)[1]
    assert 'Your answer: team="shop"' in run(api, "--matcher", f'{question}=team="shop"')[1]
    assert (run(api, "--matcher", question)[0], run(api, "--matcher", f"{question}=shop")[0]) == (2, 2)


def test_a_change_in_who_is_on_call_now_needs_a_confirmation(api):
    run(api, "--save", "--yes")
    served = api.paths["/schedules/S1"]

    def rotated(*request):
        answer = served(*request)
        for layer in answer["schedule"]["schedule_layers"]:
            layer["users"] = [*layer["users"][1:], layer["users"][0]]
        return answer

    api.paths["/schedules/S1"] = rotated
    code, output = run(api, "--save")
    assert (code, "Changes that need your confirmation" in output, "with --yes" in output) == (2, True, True)


def test_a_wait_for_the_rate_limit_is_shown_without_a_terminal(api, monkeypatch):
    monkeypatch.setattr("incident_commander.oncall.importing.client.MAX_RATE_LIMIT_WAIT_SECONDS", 1)
    api.paths["/services"] = Reply({}, 429, {"Retry-After": "1"})
    assert run(api)[1].count("Waiting for the rate limit of PagerDuty\n") == 1


def test_a_missing_key_a_wrong_key_and_a_rate_limit_are_explained(api):
    assert run(api, key="")[0] == 2
    code, output = run(api, "--save", key="a-wrong-key")
    assert (code, "did not accept the API key" in output) == (1, True)
    api.paths["/services"] = Reply({}, 429, {"Retry-After": "900"})
    code, output = run(api, "--save")
    assert (code, "rate limit" in output) == (1, True)


def test_with_a_routes_file_the_preview_works_and_saving_is_explained(api, tmp_path, monkeypatch):
    (tmp_path / "routes.toml").write_text('people.ana.notify = "json://ana.example"\n[[routes]]\nnotify = "ana"')
    monkeypatch.setenv("IC_NOTIFY_FILE", str(tmp_path / "routes.toml"))
    assert run(api)[0] == 0
    code, output = run(api, "--save")
    assert (code, "Nothing was saved: the import cannot be saved" in output) == (2, True)
