"""A critical incident of `checkout`, and people with real accounts. Eve's role does not cover it."""

import pytest

from tests.core.access.team import team_in

ROUTES = """
people.ana = { notify = "json://127.0.0.1:9/ana", account = "Ana" }
people.ben = { notify = "json://127.0.0.1:9/ben", urgent.notify = "json://127.0.0.1:9/ben-urgent", account = "Ben" }
people.cleo = { notify = "json://127.0.0.1:9/cleo", account = "Cleo de Vries" }
people.eve = { notify = "json://127.0.0.1:9/eve", account = "Eve" }
people.pat.notify = "pagerduty://key@token"
channels.executives = "json://127.0.0.1:9/executives"
channels.room = "json://127.0.0.1:9/room"
channels.pager = "pagerduty://key@token"
teams.database = ["ben", "cleo"]
routes = [{ notify = ["ana", "room"] }]
"""
STATUS = """
title = "Acme"
environments = "*"
components.Payments = "checkout"
"""


@pytest.fixture
async def team(tmp_path):
    (tmp_path / "routes.toml").write_text(ROUTES)
    (tmp_path / "status.toml").write_text(STATUS)
    async with team_in(tmp_path, notify_file=tmp_path / "routes.toml", status_file=tmp_path / "status.toml") as team:
        team.ana, team.ben = await team.member("responder", "Ana"), await team.member("responder", "Ben")
        team.cleo, team.eve = await team.member("viewer", "Cleo de Vries"), await team.member("responder:cart", "Eve")
        await team.commander.operations.personal_channels.load()
        team.id = await team.incident("checkout")
        team.path = f"/api/incidents/{team.id}"
        (await team.ana.post(f"{team.path}/take", json={})).raise_for_status()
        yield team


async def list_messages(team, name):
    """Return the messages that are waiting for a person or a shared channel, oldest first."""
    async with team.commander.database.read() as unit:
        waiting = (await unit.outbox.waiting()).values()
    return [sent for sent in waiting if any(to.channel.startswith(f"{name}: ") for to in sent.deliveries)]


async def read_story(team, reader=None):
    return (await (reader or team.ana).get(team.path)).raise_for_status().json()["story"]
