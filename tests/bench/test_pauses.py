import json

import pytest
from typer.testing import CliRunner

from incident_commander.bench.commands import app


@pytest.mark.full
@pytest.mark.usefixtures("processes")
def test_a_real_server_accepts_every_request_of_the_benchmark():
    sizes = ["--people", "8", "--schedules", "4", "--risks", "30"]
    parts = [word for part in ("risks", "on-call", "editor", "file") for word in ("--only", part)]
    result = CliRunner().invoke(app, ["pauses", *sizes, *parts, "--json"], catch_exceptions=False)
    figures = {each["name"]: each for each in json.loads(result.stdout)["figures"]}
    assert {"API: list the risks", "page: open On call", "reload a changed routes file"} <= figures.keys()
    assert all(each["measured"] > 0 and each["limit"] == 200 for each in figures.values())


def test_an_unknown_part_is_refused():
    result = CliRunner().invoke(app, ["pauses", "--only", "everything"])
    assert result.exit_code == 2
    assert "everything is not one of" in result.output
