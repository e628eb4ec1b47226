"""Each channel sees the answers to its own requests, and no library is changed for other code."""

import ast
import inspect
import json
import smtplib
from pathlib import Path

import apprise
import pytest
import requests
from apprise import URLBase
from apprise.manager_plugins import NotificationManager
from apprise.plugins import custom_json
from apprise.plugins.discord import NotifyDiscord
from apprise.plugins.guilded import NotifyGuilded
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from incident_commander.oncall.channels.answers import RateLimit, observed_requests
from incident_commander.oncall.channels.channel import Channel
from incident_commander.oncall.channels.observed_plugins import _observed_class
from tests.running import free_port

from .test_channel import DOWN, Reply, json_server


async def test_sending_a_message_changes_no_library():
    with json_server() as server:
        assert await Channel(server.url.replace("http", "json")).send(DOWN) == ""
    methods = (requests.Session.request, requests.post, smtplib.SMTP.connect, smtplib.SMTP.getreply, URLBase.throttle)
    assert {each.__module__.partition(".")[0] for each in methods} == {"requests", "smtplib", "apprise"}
    assert custom_json.requests is custom_json.NotifyJSON.send.__globals__["requests"] is requests


@pytest.mark.parametrize("scheme", ["mailto", "mailtos"])
async def test_an_unreachable_mail_server_is_reported(scheme):
    mode = "&mode=ssl" if scheme == "mailtos" else ""
    failure = await Channel(f"{scheme}://127.0.0.1:{free_port()}?from=a@example.com&to=b@example.com{mode}").send(DOWN)
    assert failure == "the mail server could not be reached (Connection refused); check the host and the port"


async def test_a_plugin_that_inherits_its_requests_is_observed(monkeypatch):
    assert issubclass(NotifyGuilded, NotifyDiscord)
    with json_server() as server:
        server.answer = lambda _: Reply(status=503, headers={"Retry-After": "7"})
        monkeypatch.setattr(NotifyGuilded, "notify_url", server.url)
        failure = await Channel(f"guilded://{'i' * 24}/{'t' * 64}").send(DOWN)
    assert (type(failure), failure.seconds) == (RateLimit, 7)


async def test_a_failed_request_for_a_firebase_token_is_reported(tmp_path):
    key = rsa.generate_private_key(65537, 2048).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    with json_server() as server:
        server.answer = lambda _: Reply(status=503)
        account = {
            "type": "service_account",
            "project_id": "shop",
            "private_key_id": "1",
            "client_email": "a@b.example",
        }
        (tmp_path / "key.json").write_text(
            json.dumps({**account, "private_key": key.decode(), "token_uri": server.url})
        )
        failure = await Channel(f"fcm://shop/device?keyfile={tmp_path / 'key.json'}").send(DOWN)
    assert failure.startswith("it answered 503")


def sends_requests(node):
    """Return whether code refers to a function or class of `requests` that sends something."""
    sending = {"request", "get", "head", "options", "post", "put", "patch", "delete", "Session", "session"}
    attributes = (each for each in ast.walk(node) if isinstance(each, ast.Attribute) and each.attr in sending)
    return any(isinstance(each.value, ast.Name) and each.value.id == "requests" for each in attributes)


@pytest.mark.usefixtures("long_computation")
def test_every_request_of_the_installed_apprise_is_observed():
    """This fails if a new version of Apprise sends requests in a way that `observe` does not cover."""
    sending = set()
    for path in Path(apprise.__file__).with_name("plugins").rglob("*.py"):
        for top in ast.parse(path.read_text()).body:
            members = top.body if isinstance(top, ast.ClassDef) else [top]
            sending |= {
                (getattr(top, "name", path.name), getattr(each, "name", "")) for each in members if sends_requests(each)
            }
    classes = {each.__name__: _observed_class(each) for each in NotificationManager().plugins()}

    def is_observed(owner, name):
        method = inspect.getattr_static(classes.get(owner), f"_{owner}{name}" if name.startswith("__") else name, None)
        return inspect.isfunction(method) and method.__globals__["requests"] is observed_requests

    assert len(sending) > 100
    assert {each for each in sending if not is_observed(*each)} == {("GoogleOAuth", "access_token")}
