"""Placeholders and rarely meant forms are recognised, and the values that resemble them are not."""

import pytest

from incident_commander.core.configuration.doubtful_values import list_doubtful_values
from incident_commander.core.entries import NotSaved, require_one_url
from incident_commander.core.settings import Settings
from incident_commander.core.texts.placeholders import find_placeholder_form
from incident_commander.oncall.routes.routing_file import RoutingFile
from incident_commander.server.operating.preflight import describe_doubtful_settings

PLACEHOLDERS = (
    *("${TOPIC}", "${TOPIC:-ops}", "$TOPIC", "$my_topic", "{{ .Values.topic }}", "${{ secrets.TOPIC }}", "{topic}"),
    *("<your-token>", "<your token>", "%TOPIC%", "%DB_PASS%", "$(cat topic)", "YOUR_TOPIC"),
)
REAL_VALUES = (
    *("pa$$word", "$ECRET123", "$uperman", "x$AB", "$2b$12$Abc", "a<b>c", "100%", "(?P<name>.*)", "/$metadata"),
    *("json://h/%C3%9CBER%20x", "json://h/caf%C3%A9", "mailto://h?from=Ana<ana@example.com>", "Costs are in $USD"),
)


@pytest.mark.parametrize("placeholder", PLACEHOLDERS)
def test_a_url_with_a_placeholder_is_refused(placeholder):
    with pytest.raises(NotSaved, match="contains a placeholder"):
        require_one_url(f"ntfy://example.com/{placeholder}")


def test_passwords_encoded_letters_and_templates_that_are_filled_stay_valid():
    assert [value for value in REAL_VALUES if find_placeholder_form(value)] == []
    filled = {
        "channel_templates": {"SMS": "json://h/{phone}"},
        "mcp": {"servers": {"a": {"url": "https://${HOST}/", "headers": {"Authorization": "Bearer ${TOKEN}"}}}},
        "prometheus_queries": {"readings": [{"sum": "up{$match}"}]},
    }
    assert list_doubtful_values(filled) == []
    assert list_doubtful_values({"channel_templates": {"SMS": "json://h/${TOKEN}/{phone}"}})


@pytest.mark.parametrize(
    ("hours", "advice"),
    [
        ("9:00-5:00 UTC", "write 17:00"),
        ("8am-05:30 UTC", "write 17:30"),
        ("09:00-17:00 Etc/GMT+2", "means UTC-2, not UTC+2"),
        ("09:00-17:00 EST", "America/New_York"),
        *((times, "") for times in ("22:00-06:00 UTC", "17:00-09:00 CET", "9am-5am UTC", "12:00-00:00 Etc/UTC")),
    ],
)
def test_routes_warn_of_hours_that_are_rarely_meant(hours, advice):
    routes = [{"hours": f"Mon-Fri {hours}", "notify": "ops"}, {"notify": "ops"}]
    file = RoutingFile.model_validate({"channels": {"ops": "json://127.0.0.1:9"}, "routes": routes})

    assert [advice in warning for warning in file.warnings] == ([True] if advice else [])


def test_doctor_warns_of_variables_and_files(tmp_path):
    (policy := tmp_path / "policy.toml").write_text('rules = [{ id = "a", hours = "Mon-Fri 9:00-5:00 UTC" }]')

    token, hours = describe_doubtful_settings(Settings(loki_token="${LOKI}", policy_file=policy))

    assert "settings.loki_token contains a placeholder" in token
    assert "write 17:00" in hours
