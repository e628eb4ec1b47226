"""The commands that Setup offers do what the page says."""

import re

import pytest

from incident_commander.web.setup import snippets


@pytest.mark.parametrize("command", [snippets.AMTOOL, snippets.build_curl_command("http://ic", with_secret=False)])
def test_a_test_alert_is_critical_because_the_first_routes_mute_warnings_at_night(command):
    assert re.findall(r"severity\W+(\w+)", command) == ["critical"]
