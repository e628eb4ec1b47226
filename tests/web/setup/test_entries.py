"""What is entered is validated without any request, and is never repeated in an error."""

import logging

import pytest
import yaml

from incident_commander.core.entries import NotSaved
from incident_commander.web.setup import snippets
from incident_commander.web.setup.entries import validate_channel_entry, validate_prometheus_entry
from incident_commander.web.setup.snippets import NOTIFICATION_EXAMPLES


def test_each_example_is_accepted_and_named_after_its_service():
    assert [validate_channel_entry(url, "", ()).name for url in NOTIFICATION_EXAMPLES.values()] == list(
        NOTIFICATION_EXAMPLES
    )
    assert validate_channel_entry("json://localhost/a", "", ["webhook"]).name == "Webhook 2"


@pytest.mark.parametrize(
    ("url", "advice"),
    [
        ("file:///s3cret", "not a supported"),
        ("json://[s3cret", "not a supported"),
        ("SYSLOG://s3cret", "files or programs"),
        ("macosx://s3cret", "files or programs"),
        ("slack://a/b/s3cret?Template=message.json", "files or programs"),
        ("slack://a/b/s3cret?%74emplate=message.json", "files or programs"),
        ("https://hooks.slack.com/services/T0/B0/s3cret?template=message.json", "files or programs"),
        ("fcm://s3cret/device?keyfile=key.json", "files or programs"),
        ("mailto://user:s3cret@localhost?pgpkey=key.asc", "files or programs"),
        ("json://localhost/s3cret,syslog://", "one URL"),
        ("json://localhost/s3cret syslog://", "one URL"),
        ("https://[s3cret", "not a supported"),
        ("https://", "not a supported"),
        ("json://localhost/" + "s3cret" * 400, "at most 2,048"),
    ],
    ids=lambda text: text[:60],
)
def test_a_notification_url_is_refused_with_advice(url, advice):
    with pytest.raises(NotSaved, match=advice) as refusal:
        validate_channel_entry(url, "", ())
    assert "s3cret" not in str(refusal.value)


def test_a_user_in_the_prometheus_url_becomes_its_credentials():
    entry = validate_prometheus_entry(" ana:s3cret%21@localhost:9090/prom/ ")
    assert (entry.url, entry.basic_auth) == ("http://localhost:9090/prom", "ana:s3cret!")
    assert "s3cret" not in repr(entry)


@pytest.mark.parametrize(
    "entered",
    [
        ("file:///s3cret",),
        ("http://localhost?token=s3cret",),
        ("http://ana:s3cret/x@localhost",),
        ("http://localhost:1/s3cret@localhost",),
        ("http://localhost:s3cret",),
        ("http://ana:s3cret@localhost", "token"),
        ("http://localhost", "s3cret\nHost: other"),
    ],
)
def test_an_invalid_prometheus_is_refused(entered):
    with pytest.raises(NotSaved) as refusal:
        validate_prometheus_entry(*entered)
    assert "s3cret" not in str(refusal.value)


@pytest.mark.parametrize("with_secret", [False, True])
def test_the_snippets_have_the_address_and_a_secret_only_if_one_is_required(with_secret):
    origin, expected = "https://example.com/sub", {"credentials": snippets.SECRET} if with_secret else None
    (webhook,) = yaml.safe_load(snippets.build_alertmanager_snippet(origin, with_secret=with_secret))["receivers"][1][
        "webhook_configs"
    ]
    (target,) = yaml.safe_load(snippets.build_prometheus_snippet(origin, with_secret=with_secret))["alerting"][
        "alertmanagers"
    ]
    assert webhook["url"] == f"{origin}/api/alerts/alertmanager"
    assert (target["scheme"], target["path_prefix"]) == ("https", "/sub")
    assert webhook.get("http_config", {}).get("authorization") == target.get("authorization") == expected
    assert (snippets.SECRET in snippets.build_curl_command(origin, with_secret=with_secret)) == with_secret


@pytest.mark.parametrize("url", ["http://[s3cret", "nothing://s3cret", "tgram://s3cret", "s3cret"])
def test_a_refused_url_is_not_logged(url, caplog, monkeypatch):
    monkeypatch.setattr(logging.getLogger("apprise"), "disabled", False)  # as before the first channel exists
    with caplog.at_level(1, "apprise"), pytest.raises(NotSaved):
        validate_channel_entry(url, "", ())
    assert "s3cret" not in caplog.text
