"""After an import, a recorded organisation's alerts page the same people at the same times as in Grafana OnCall.

The recording holds what Grafana OnCall's own engine (commit 3666186a9) answered for a made-up organisation: its API's
lists, and the pages that it sent for eleven alerts that nobody acknowledged. Run with `-s` to print the comparison.
"""

import gzip
import json
from datetime import UTC, datetime, timedelta
from pathlib import Path
from unittest.mock import patch
from urllib.parse import urlsplit

import pytest

from incident_commander.alerts import Intake
from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.importing.service import Importer
from incident_commander.oncall.importing.sources.grafana_oncall import SOURCE
from incident_commander.oncall.personal.providers import MailServer
from incident_commander.oncall.personal.templates import ChannelTemplate
from incident_commander.oncall.routes.documents import parse_routes_document
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.schedules.ical_events import read_calendar_shifts
from incident_commander.oncall.schedules.ical_text import split_calendar
from incident_commander.oncall.service import Notifications
from tests.oncall.duty.rotations import page_with
from tests.oncall.invariants.watched_team import SENDERS
from tests.oncall.team import Team, team

from .mock_api import KEY, MockApi, imported

RECORDED_AT = datetime(2026, 12, 31, tzinfo=UTC)
MINUTE = timedelta(minutes=1)
MAIL_URL = MailServer("smtp.example", sender="pager@example.com").urls()["email"]
TOLERANCE_MINUTES = 2
QUIET_MINUTES = 35
"""How long an alert keeps firing after its last recorded page. It is longer than any wait before a repetition."""
HIDDEN_LABELS = 'owner="payments"'
"""The answer to the preview's question about the route whose labels the API does not show."""
AT_A_HANDOVER = "Prod Alertmanager: CertificateExpiring"
"""This alert is held until 08:00:00, when Ana's layer begins above Ben's. The engine's `_resolve_schedule` drops a
shift with `start >= now`, so it overlooks Ana only at that exact microsecond, at which its simulated clock stood
still. It paged Ben. On a real clock it pages Ana, as we do."""
METHODS = {"Phone Call": "call", "Sms": "SMS", "Email": "email"}
"""Our channels for those of Grafana OnCall. Any channel can stand for its app and for Slack."""


@pytest.fixture
def recording():
    recorded = json.loads(gzip.decompress(Path(__file__).with_name("recorded_grafana_oncall.json.gz").read_bytes()))
    for integration in recorded["api"]["integrations"]:  # the recording has one placeholder for all tokens
        for owner in (integration, integration["heartbeat"]):
            owner["link"] = owner["link"].replace("TOKEN", integration["id"] * 2)

    async def read_recorded_calendar(address, now, time_zone=None):
        text = recorded["api"][urlsplit(address).path.strip("/")]
        return read_calendar_shifts(split_calendar(text.encode(), "utf-8", "calendar.example"), time_zone, now)

    with patch("incident_commander.oncall.duty.roster.read_ical", read_recorded_calendar):
        yield recorded


async def import_recording(page, recording):
    """Save the import with the answer about the hidden labels, and return the proposal."""
    paths = {f"/api/v1/{path}/": {"results": results} for path, results in recording["api"].items()}
    organisation = await imported(SOURCE, MockApi(KEY, paths), now=RECORDED_AT)
    importer = Importer(page.editor)
    with patch.object(page.editor.database, "now", lambda: RECORDED_AT):
        (question,) = (await importer.preview(organisation))[0].report.questions
        assert question.rule == "Data Alertmanager, route 1"
        proposal, _ = await importer.preview(organisation, matchers={question.id: HIDDEN_LABELS})
        await importer.save("Ada", proposal, proposal.report.to_confirm)
    assert list(proposal.routes["teams"]) == ["Platform", "Payments", "Data team", "Support", "All other alerts step 1"]
    return proposal


async def receive(page, recording, sent):
    """Post an alert to its integration's old URL, as its sender does, and return the alert that was read from it."""
    (integration,) = (entry for entry in recording["api"]["integrations"] if entry["name"] == sent["integration"])
    body = labels = sent["labels"]
    if integration["type"] == "alertmanager":
        alert = {"status": "firing", "labels": labels, "annotations": {}, "startsAt": datetime.now(UTC).isoformat()}
        body = {"version": "4", "status": "firing", "commonLabels": labels, "alerts": [alert]}
    with patch.object(Intake, "accept", autospec=True, side_effect=Intake.accept) as accept:
        (await page.team.visitor().post(urlsplit(integration["link"]).path, json=body)).raise_for_status()
    (received,) = accept.call_args.args[1]
    return received


class MovedTeam(Team):
    """Pages by imported routes. `pages` has the time, the person and the channel's name of each page."""

    async def use(self, proposal):
        document = json.loads(json.dumps(proposal.routes))
        for number, person in enumerate(document["people"].values()):
            text = json.dumps(person)
            for method in ("sms", "call"):
                text = text.replace(f'"{method}:"', f'"{method}:+141555501{number:02}"')
            person.update(json.loads(text))
        file = parse_routes_document(document)
        routing = Routing((), file, OnCall(file.schedules, file.people, self.file.parent))
        routing.on_call.set_overrides(proposal.after.overrides)
        await routing.on_call.refresh()
        await routing.replace_accounts((), SENDERS | {"email": ChannelTemplate("email", MAIL_URL)})
        self.notifications = Notifications(self.database, routing, "https://ic.example/ops", timedelta())

    async def send(self, channel, message):
        if message.urgent and not message.ending:
            self.pages.append((self.now, channel.person, channel.name))
        return ""

    async def leave_unanswered(self, alert, at, minutes):
        """Let an alert fire for some minutes, and return its pages as the minute, the person and the channel."""
        self.clock.at, self.pages = at, []
        self.alerts["sent"] = alert.model_copy(update={"starts_at": at, "received_at": at})
        assert not (await self.intake.accept([self.alerts["sent"]])).failed
        await self.settle()
        for _ in range(minutes):
            await self.wait(60)
        pages = [((time - at) / MINUTE, person, channel) for time, person, channel in self.pages]
        await self.resolve("sent")
        return pages


def list_differences(there, here):
    """Return the recorded pages that were not sent here in time, and the pages that were sent only here."""

    def are_close(old, new):
        return old[1] == new[1] and abs(old[0] - new[0]) <= TOLERANCE_MINUTES

    def is_sent(old):
        return any(are_close(old, new) and f": {METHODS.get(old[2], '')}" in new[2] for new in here)

    lost = [("lost", *old) for old in there if not is_sent(old)]
    return lost + [("added", *new) for new in here if not any(are_close(old, new) for old in there)]


@pytest.mark.full
async def test_alerts_page_the_same_people_within_two_minutes_except_at_a_handover(recording, tmp_path):
    (tmp_path / "paging").mkdir()
    async with page_with(tmp_path, None) as page:
        proposal = await import_recording(page, recording)
        alerts = [await receive(page, recording, sent) for sent in recording["alerts"]]
        # The engine starts a round robin with the first user name, as we do, and its API does not show whose turn it
        # is. It paged the second name, because an alert that is not in the recording had taken the first turn.
        labels = {"alertname": "CardsDeclined", "service": "cards", "team": "payments", "severity": "critical"}
        earlier = await receive(page, recording, {"integration": "Prod Alertmanager", "labels": labels})
    differences = {}
    async with team(tmp_path / "paging", None, kind=MovedTeam) as moved:
        await moved.use(proposal)
        await moved.leave_unanswered(earlier, datetime(2027, 2, 1, tzinfo=UTC), 6)
        for sent, alert in zip(recording["alerts"], alerts, strict=True):
            minutes = int(max((minute for minute, *_ in sent["pages"]), default=0)) + QUIET_MINUTES
            here = await moved.leave_unanswered(alert, datetime.fromisoformat(sent["at"]), minutes)
            differences[f"{sent['integration']}: {alert.name}"] = list_differences(sent["pages"], here)
    differing = {name: pages for name, pages in differences.items() if pages}
    print(f"{len(differences) - len(differing)} of {len(differences)} alerts agree.", *differing.items(), sep="\n")
    assert len(differences) == 11
    people = {(kind, person) for kind, _, person, _ in differing.pop(AT_A_HANDOVER)}
    assert people == {("lost", "ben.okafor"), ("added", "ana.ruiz")}
    assert not differing


@pytest.mark.full
async def test_a_change_of_shifts_does_not_delay_the_next_step(recording, tmp_path):
    (tmp_path / "paging").mkdir()
    labels = {"alertname": "DiskFilling", "service": "disk", "severity": "warning"}
    async with page_with(tmp_path, None) as page:
        proposal = await import_recording(page, recording)
        alert = await receive(page, recording, {"integration": "Prod Alertmanager", "labels": labels})
    async with team(tmp_path / "paging", None, kind=MovedTeam) as moved:
        await moved.use(proposal)
        pages = await moved.leave_unanswered(alert, datetime(2027, 2, 12, 16, 30, tzinfo=UTC), 61)
    assert [(minute, person) for minute, person, _ in pages] == [
        (0, "elif.kaya"),
        (30, "ben.okafor"),
        (60, "farid.haddad"),
    ]
