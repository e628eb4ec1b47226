"""Imports that go wrong end with a clear error, and the key goes only to the address that was entered."""

import logging
import traceback

import pytest

from incident_commander.oncall.importing import client
from incident_commander.oncall.importing.client import ImportFailed
from incident_commander.oncall.importing.sources.opsgenie import SOURCE as OPSGENIE
from incident_commander.oncall.importing.sources.pagerduty import SOURCE as PAGERDUTY

from .mock_api import KEY, MockApi, Reply, imported, serving
from .mock_opsgenie import opsgenie, user
from .mock_pagerduty import pagerduty


@pytest.fixture(autouse=True)
def short_waits(monkeypatch):
    monkeypatch.setattr(client, "RETRY_WAITS_SECONDS", (0.0, 0.0))
    monkeypatch.setattr(client, "RATE_LIMIT_WAIT_SECONDS", 0.01)


@pytest.mark.parametrize("by_redirect", [True, False])
async def test_a_link_to_another_origin_is_not_followed(by_redirect):
    api = opsgenie()
    with serving(MockApi(api.authorization)) as other:
        link = f"{other.address}/v2/users"
        next_page = {"data": [user(0)], "paging": {"next": link}}
        api.paths["/v2/users"] = Reply({}, 302, {"Location": link}) if by_redirect else next_page
        with pytest.raises(ImportFailed, match="the key was not sent there"):
            await imported(OPSGENIE, api)
    assert other.requests == []


async def test_a_redirect_within_the_origin_is_followed():
    api = opsgenie()
    api.paths |= {"/moved": api.paths["/v2/users"], "/v2/users": Reply({}, 301, {"Location": "/moved"})}
    assert len((await imported(OPSGENIE, api)).people) == 3


@pytest.mark.parametrize(("source", "mock"), [(OPSGENIE, opsgenie), (PAGERDUTY, pagerduty)])
async def test_a_wrong_key_appears_in_no_error_or_log(source, mock, caplog):
    wrong = KEY.upper()
    with caplog.at_level(logging.DEBUG), pytest.raises(ImportFailed, match="did not accept the API key") as failure:
        await imported(source, mock(), key=wrong)
    assert wrong not in "".join(traceback.format_exception(failure.value)) + caplog.text


@pytest.mark.parametrize("once", [Reply({}, 429), Reply({}, 503), Reply({"data": []}, breaks=True)])
async def test_a_request_is_repeated_after_a_passing_failure(once):
    api = opsgenie()
    answers = [api.paths["/v2/teams"], once]
    api.paths["/v2/teams"] = lambda _: answers.pop()
    assert [team.name for team in (await imported(OPSGENIE, api)).teams] == ["Payments"]


@pytest.mark.parametrize(
    ("reply", "message"),
    [
        (Reply({}, 429, {"Retry-After": "3600"}), "rate limit of Opsgenie was reached"),
        (Reply({"data": []}, breaks=True), "the connection to Opsgenie broke during the import"),
        (Reply({}, 500), "with status 500"),
        (Reply({}, 401), "did not accept the API key"),
    ],
)
async def test_a_failure_halfway_stops_the_other_requests(reply, message):
    api = opsgenie(300)

    def fail_from_now_on(_):
        api.paths["/v2/users"] = reply
        return reply

    api.paths["/v2/users/u10/notification-rules"] = fail_from_now_on
    with pytest.raises(ImportFailed, match=message):
        await imported(OPSGENIE, api)
    assert not any("/u299/" in each for each in api.requests)


async def test_an_unexpected_list_of_users_fails_the_import():
    api = opsgenie()
    api.paths["/v2/users"] = {"data": 7}
    with pytest.raises(ImportFailed, match="an unexpected value for data"):
        await imported(OPSGENIE, api)


async def test_a_refused_core_resource_fails_the_import():
    api = pagerduty()
    api.paths["/escalation_policies"] = Reply({}, 403)
    with pytest.raises(ImportFailed, match="refused to return /escalation_policies"):
        await imported(PAGERDUTY, api)


@pytest.mark.parametrize(
    ("source", "mock", "path", "page"),
    [
        (OPSGENIE, opsgenie, "/v2/users", {"data": [user(0)], "paging": {"next": "/v2/users?offset=1"}}),
        (PAGERDUTY, pagerduty, "/users", {"users": [{"id": "U0"}], "more": True}),
    ],
)
async def test_pages_that_never_end_fail_the_import(source, mock, path, page):
    api = mock()
    api.paths[path] = page
    with pytest.raises(ImportFailed, match="too many pages of results"):
        await imported(source, api)
