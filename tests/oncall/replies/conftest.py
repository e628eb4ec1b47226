"""A team that is paged through the mock of Twilio, and whose answers arrive through the API."""

from contextlib import AsyncExitStack
from unittest.mock import patch

import httpx
import pytest

from incident_commander.oncall.channels import Channel
from incident_commander.web.api import ApiServices, build_api
from tests.mock_twilio import mock_twilio, reply, twilio_url, words_of
from tests.web.api.acting import authenticator
from tests.web.api.operations import MockedOperations

from ..team import Team, team

ANA, BEN = "+14155550101", "+14155550102"
PEOPLE = f"""
people.ana.notify = "{twilio_url(ANA)}"
people.ana.then = [{{ after_minutes = 2, notify = "{twilio_url(ANA, "?method=call")}" }}]
people.ben.notify = "{twilio_url(BEN)}"
people.cy.notify = "json://cy.example"
"""
ROUTES = '[[routes]]\nnotify = "ana"\nthen = ["ben", "cy"]\ntake_within_minutes = 10\n'
_send = Channel.send


class PhonedTeam(Team):
    """Sends its Twilio pages to the mock."""

    async def send(self, channel, message):
        result = await _send(channel, message) if channel.twilio else ""
        return result or await super().send(channel, message) or result  # an accepted result has Twilio's IDs

    def last(self, number):
        return next(each for each in reversed(self.twilio.sent) if each.to == number)

    async def request(self, request):
        services = ApiServices(
            self.intake,
            self.database,
            MockedOperations(self.database),
            authenticator(),
            notifications=self.notifications,
        )
        if getattr(self, "_served", None) is not self.notifications:
            self._served, self._api = self.notifications, build_api(services)
        async with httpx.AsyncClient(transport=httpx.ASGITransport(self._api)) as client:
            return await client.send(request)

    async def hears(self, request):
        """Send a request from Twilio, and return what the person reads or hears in return."""
        return words_of((await self.request(request)).raise_for_status().text)

    async def texts(self, number, body):
        return await self.hears(reply(number, body))

    async def events(self, key, kind):
        async with self.database.read() as unit:
            return [each for each in await unit.ledger.of_incident((await self.incident(key)).id) if each.kind == kind]


@pytest.fixture
async def phoned(tmp_path, monkeypatch):
    """Return a function that starts a team."""
    async with AsyncExitStack() as stack:
        twilio = stack.enter_context(mock_twilio(tmp_path))
        twilio.use(monkeypatch)
        stack.enter_context(patch("apprise.url.URLBase.throttle"))

        async def start(routes=ROUTES, people=PEOPLE):
            made = await stack.enter_async_context(team(tmp_path, routes, people=people, kind=PhonedTeam))
            made.twilio = twilio
            return made

        yield start


@pytest.fixture
async def shop(phoned):
    return await phoned()
