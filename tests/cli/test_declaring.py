"""Declaring an incident and adding a responder on the command line."""

import pytest

from .test_mistakes import run

pytestmark = pytest.mark.usefixtures("processes")


def test_an_incident_is_declared_and_gets_a_responder(tmp_path):
    (tmp_path / "routes.toml").write_text('people.ana.notify = "json://127.0.0.1:9/ana"\nroutes = [{ notify = "ana" }]')
    (tmp_path / ".env").write_text("IC_NOTIFY_FILE=routes.toml")
    assert run(tmp_path, "migrate").returncode == 0
    declared = run(tmp_path, "incident", "declare", "Carts are empty", "--service", "cart", "--severity", "high")
    notice, link = declared.stdout.splitlines()
    assert notice == "Declared the incident “Carts are empty on cart”. This pages ana."
    assert "No server is running, so nobody is paged until one starts." in declared.stderr
    assert run(tmp_path, "incident", "add-responder", link, "ana").stdout == "Paging ana.\n"
    refused = run(tmp_path, "incident", "add-responder", link, "anna")
    assert refused.returncode == 2
    assert "the nearest name is 'ana'" in refused.stderr
