"""The command line pages email addresses through the mail server that an admin has connected."""

import asyncio

import pytest

from incident_commander.oncall.channels.addresses import ContactAddress
from incident_commander.oncall.personal.connecting import connect_provider
from incident_commander.oncall.personal.providers import MailServer
from incident_commander.oncall.tested_addresses import read_tested
from incident_commander.server.cli.checks.notifications import check_notifications
from tests.core.access.team import team_in
from tests.oncall.mail_server import mail_server

from .test_mistakes import run

pytestmark = pytest.mark.usefixtures("processes")

ROUTES = """
people.ana = { notify = [], then = [{ after_minutes = 2, notify = ["ana@example.com", "+1 415 555 0123"] }] }
people.ben.notify = ["ben@example.com", "call:"]
routes = [{ notify = "ana", page_again_after_minutes = 30 }]
"""


async def test_explain_test_and_doctor_use_the_connected_server_and_warn_of_the_missing_one(tmp_path):
    (file := tmp_path / "notify.toml").write_text(ROUTES)
    settings = {"IC_NOTIFY_FILE": str(file), "IC_DATA_DIR": str(tmp_path / "data")}
    async with team_in(tmp_path / "data", notify_file=file) as team:
        database = team.commander.database
        with mail_server("pager", "s3cret") as smtp:
            form = MailServer("127.0.0.1", smtp.port, "insecure", "pager", "s3cret", "pager@example.com")
            await connect_provider(team.commander.operations.personal_channels, form, "admin")

            rows = await asyncio.to_thread(check_notifications, team.commander.settings, test="connect")
            # Connecting logs in once, and so does doctor, however many addresses there are.
            assert (smtp.logins, rows[-1].name, rows[-1].state) == (2, "phone and email", "degraded")
            assert "ben needs a phone number." in rows[-1].detail

            explained = run(tmp_path, "notify", "explain", "service=shop", "severity=critical", **settings).stdout
            assert "Texts to ana are skipped, because Twilio is not connected." in explained
            assert "at once ana: email" in " ".join(explained.split())
            assert "If alerts still fire 30 min after an acknowledgement, the steps start again." in explained

            tested = run(tmp_path, "notify", "test", "ana", **settings).stdout
            assert tested == "delivered  ana: email\nfailed     ana: SMS: Twilio is not connected\n"
            assert smtp.recipients == ["ana@example.com"]
        async with database.read() as unit:
            assert (await read_tested(database, unit)).last_test(
                ContactAddress("email", "ana@example.com")
            ).state == "sent"
