"""A drill pages one admin, changes nothing, and says which link failed. The host's probe is scripted here."""

from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.access import Operator
from incident_commander.core.access.accounts import issue_credential
from incident_commander.core.access.identity import build_accounts
from incident_commander.core.event import INSTALLATION
from incident_commander.core.fixes.drill import LINK_TITLES
from incident_commander.core.oncall.trial_mode import TrialMode
from incident_commander.core.store.drills import LATEST_DRILL
from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.core.store.repositories.trial_mode import put_trial_mode
from incident_commander.fixes.policy.gate import Uncertified
from incident_commander.fixes.policy.kill_switch import set_kill_switch
from incident_commander.platforms.hosts.client.client import ProbeFailed
from incident_commander.platforms.hosts.client.ssh import SshTransport
from incident_commander.web.views.setup.drill import build_drill_view
from tests.hosts.ssh_keys import SSH_TABLE, hosts_file, new_key
from tests.incidents.scripted import StillClock
from tests.platforms.hosts.actions.scripted_probe import ScriptedProbe

from .drilling import ADA, PHONE, POLICY, drilling, failure_of

pytestmark = pytest.mark.usefixtures("long_computation")

TABLE = '[fixes."host web-1".appd]\nrestart = "{}"\n'
FREEZE = '[[freezes]]\nid = "sale"\nreason = "the sale"\nstart = 2000-01-01T00:00:00Z\nend = 2999-01-01T00:00:00Z\n'


@pytest.fixture
def probe(monkeypatch):
    """The only host. It refuses the keys of the modes in `refused_keys`."""
    scripted = ScriptedProbe(StillClock())
    scripted.refused_keys = ()

    async def exchange(_, mode, request):
        if mode in scripted.refused_keys:
            raise ProbeFailed(f"it refused the {mode} key", "connect it again", nothing_done=True)
        return await scripted.exchange(mode, request)

    monkeypatch.setattr(SshTransport, "exchange", exchange)
    yield scripted
    assert not scripted.ran


@pytest.fixture
def install(tmp_path, receiver, probe):
    def start(live='["restart"]', **more):
        host = f'[hosts.web-1]\naddress = "127.0.0.1"\nhost_key = "{new_key(tmp_path / "host")}"\n'
        return drilling(
            tmp_path, receiver, hosts_file=hosts_file(tmp_path, f"live = {live}\n{SSH_TABLE}{host}"), **more
        )

    yield start
    assert not receiver.posted("/ben")


async def switch_fixes(site, *, off):
    async with site.commander.database.write() as unit:
        await set_kill_switch(unit, off, "Ben", "an audit", datetime.now(UTC))


async def test_a_drill_survives_a_restart_passes_and_cannot_become_a_change(install):
    async with install() as site:
        drill = await site.start()
        (page,) = site.pages()
        assert page["title"] == "DRILL: Approve a test fix. Nothing will change."
        assert "Restart appd on web-1" in page["message"]
        with pytest.raises(NotPossible, match="Ada has already started a drill"):
            await site.start()
        assert "Sign in to approve" in (await site.open(site.link(), name="")).text
        assert "You have acknowledged this drill" in (await site.client.post(site.link(), headers=PHONE)).text
        assert (await site.open(f"/api/ack/{drill.id}/here", name="")).status_code == 403
        assert (await site.answer(drill.id, drill.plan.digest, headers={})).status_code == 401
        assert (await site.answer(drill.id, "0" * 64)).status_code == 409
        await site.approve_on_card()

    async with install() as site:
        drill = await site.advance()
        assert [drill.get_link(name).state for name in LINK_TITLES] == ["passed"] * len(LINK_TITLES)
        assert build_drill_view(drill).headline == "The drill passed. Nothing was changed."
        assert not build_drill_view(drill, is_signed_in=False).links
        assert "The drill passed" in (await site.open(site.link())).text

        site_now, incident = site.commander.sources.environment, drill.build_incident(drill.plan)
        with pytest.raises(Uncertified):
            await site.drills.gate.execute(drill.plan, drill.order, incident, site_now, "a replay")
        async with site.commander.database.read() as unit:
            assert not await unit.incidents.page(limit=1, with_fixes=True)
            assert not await unit.passages.history(None, drill.id, drill.started_at, without="")
            events = await unit.ledger.of_incident(INSTALLATION)
        changes = [event.payload["change"] for event in events if event.payload.get("drill") == drill.id]
        assert (len(changes), changes[-1], len(site.pages())) == (3, "ran a drill, which passed", 1)


async def test_each_later_link_says_why_it_failed(install, probe):
    async with install() as site:
        drill = await site.start()
        await site.answer(drill.id, drill.plan.digest, "denied")
        assert failure_of(await site.advance())[0] == "approval"
        assert (await site.answer(drill.id, drill.plan.digest)).status_code == 409

        await site.start()
        await site.approve_on_card()
        await switch_fixes(site, off=True)
        reason = "The kill switch is on (Ben: an audit). Allow actions again, and repeat the drill."
        drill = await site.advance()
        assert failure_of(drill) == ("policy", reason)
        assert drill.get_link("system").state == "untested"
        assert failure_of(await site.run()) == ("fix", reason)
        await switch_fixes(site, off=False)

        for mode in ("read", "act"):
            probe.refused_keys = (mode,)
            reason = f"The request to web-1 failed: it refused the {mode} key; connect it again."
            assert failure_of(await site.run()) == ("system", reason)

        probe.refused_keys, probe.refusal = (), "/etc/incident-commander/probe.ini does not allow restart."
        link, reason = failure_of(drill := await site.run())
        assert (link, "probe.ini does not allow restart" in reason, drill.has_passed) == ("permission", True, False)

        await site.start()
        await site.approve_on_card()
        async with site.commander.database.write() as unit:
            drill = await unit.values.get(LATEST_DRILL)
            await unit.values.put(LATEST_DRILL, drill.updated({"order": drill.order.updated({"by": "Ben"})}))
        assert "signature is not valid" in failure_of(await site.advance())[1]


async def test_a_drill_that_pages_nobody_says_why_and_ends_by_itself(install, receiver):
    async with install() as site:
        drill = await site.start(Operator("Cem", ""))
        assert "Cem is not among the people who can be paged" in drill.get_link("page").detail
        await site.drills.cancel("Cem")
        assert (await site.answer(drill.id, drill.plan.digest)).status_code == 409

        drill = await site.start(Operator("Cem", ""), person="Ada")
        assert failure_of(drill) == ("approval", "Ada cannot sign in to approve. Invite them under Team and phone.")
        await site.drills.cancel("Cem")

        drill = await site.start(person="Ben")
        assert failure_of(drill.as_of(drill.expires_at))[0] == "link"
        await site.open(site.link(), name="")
        drill = await site.advance()
        assert "Approving needs a sign-in" in failure_of(drill.as_of(drill.expires_at))[1]
        await site.drills.cancel("Ada")

        await site.drills.start(ADA)
        routing = site.commander.notifications.routing
        routing.switch_to(routing.file.updated({"people": {"Ben": routing.file.people["Ben"]}}))
        assert "it was removed" in failure_of(await site.advance())[1]


async def test_a_refused_page_is_not_retried_and_trial_mode_sends_none(install, monkeypatch):
    async def refuse(_, message):
        return "the service answered with status 401"

    async with install() as site:
        database = site.commander.database
        monkeypatch.setattr(type(next(iter(site.commander.notifications.routing.channels.values()))), "send", refuse)
        link, reason = failure_of(drill := await site.start())
        assert (link, "status 401" in reason) == ("page", True)
        async with database.write() as unit:
            assert not await unit.outbox.waiting()
            await unit.values.put(LATEST_DRILL, drill.updated({"expires_at": drill.started_at}))
        await site.drills.advance()
        now, end = database.now(), database.now() + timedelta(days=1)
        async with database.write() as unit:
            assert (await unit.values.get(LATEST_DRILL)).phase == "ended"
            await put_trial_mode(unit, TrialMode(by="Ben", started_at=now, ends_at=end, latest_end=end))
        assert failure_of(await site.start())[1].startswith("Trial mode is on")


async def test_a_fix_from_the_table_can_be_approved_only_with_a_role_for_its_service(install):
    async with install(policy='name = "table"\n' + TABLE.format("ask")) as site:
        drill, database = await site.start(), site.commander.database
        accounts = build_accounts(site.commander.settings, database)
        for service, status in (("other", 403), ("appd", 202)):
            await accounts.accept(await accounts.invite(service, f"approver:{service}", "Ada"), "a made-up password")
            async with database.write() as unit:
                token = await issue_credential(unit, "token", service, timedelta(days=1), scopes=("read", "approve"))
            answer = await site.answer(drill.id, drill.plan.digest, headers={"Authorization": f"Bearer {token}"})
            assert answer.status_code == status
        assert (await site.advance()).has_passed


async def test_an_approval_on_a_laptop_does_not_claim_that_a_phone_was_tested(install):
    async with install(public_url="http://127.0.0.1:3000") as site:
        drill = await site.start()
        assert "127.0.0.1, which a phone cannot open" in drill.get_link("link").detail
        await site.approve_on_card(build_drill_view(drill).approval_path, device={})
        drill = await site.advance()
    assert (drill.has_passed, drill.get_link("link").state) == (True, "untested")
    assert build_drill_view(drill).headline.endswith("Approving on a phone was not tested.")


@pytest.mark.full
@pytest.mark.parametrize(
    ("configured", "link", "reason"),
    [
        ({"policy": 'name = "empty"'}, "fix", "set Restart to Ask me"),
        ({"policy": POLICY + TABLE.format("off")}, "fix", "set Restart to Ask me"),
        ({"policy": POLICY + FREEZE}, "fix", "Run the drill again after the freeze."),
        ({"live": "[]"}, "fix", "would only be a dry run"),
        ({"policy": f'{POLICY}approvers = ["Ben"]'}, "approval", "The policy lets only Ben approve"),
    ],
)
async def test_a_drill_names_the_configuration_that_is_in_the_way(install, configured, link, reason):
    async with install(**configured) as site:
        drill = await site.start()
        assert drill.failed_link == link
        assert reason in drill.get_link(link).detail
        if drill.is_running:
            assert (await site.answer(drill.id, drill.plan.digest)).status_code == 403


@pytest.mark.full
async def test_a_drill_without_a_system_says_to_connect_one(tmp_path, receiver):
    async with drilling(tmp_path, receiver) as site:
        assert failure_of(await site.start())[1].startswith("No system is connected.")
        assert not site.pages()
