"""The messages and postmortems that an earlier version wrote show no more than today's do."""

from unittest.mock import patch

from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.oncall.delivery.publishing import build_installation_notice
from tests.conclusions import diagnose
from tests.oncall.team import team
from tests.oncall.test_paging import CHAIN
from tests.web.ui import story

IN_ALERT, IN_LOG, RESPONDER, ON_CALL = "damson@example.com", "+44 20 7946 0958", "ana@example.com", "ben@example.com"
QUOTATION = f'cart logged "no shard for {IN_LOG}" at 10:00 UTC'
TEXT = f"The export of {IN_ALERT} failed.\n{QUOTATION}\n{RESPONDER} acknowledged, and {ON_CALL} is on call."


def find_contacts(shown):
    return {contact for contact in (IN_ALERT, IN_LOG, RESPONDER, ON_CALL) if contact in str(shown)}


async def store_as_earlier_version(shop):
    """Store an acknowledged incident whose alert and diagnosis are not masked."""
    with patch("incident_commander.core.store.masked_values.mask_alert", lambda alert, _identify: alert):
        incident = await shop.post("Errors", customer=IN_ALERT, owner=RESPONDER)
    await diagnose(shop.database, incident, story.DIAGNOSIS.updated({"quotations": (QUOTATION,)}))
    await shop.acknowledge("Errors", by=RESPONDER)
    return incident


async def send_queued(shop, incident, text):
    """Queue one message for everybody, and return what each person gets."""
    channels = [name for name, channel in shop.notifications.routing.channels.items() if channel.person]
    message = build_installation_notice("Errors", text, "critical", channels, shop.now)
    async with shop.database.write() as unit:
        await unit.outbox.add(message.updated({"incident_id": incident}))
    shop.attempts.clear()
    await shop.settle()
    return {attempt.to: attempt.message.body for attempt in shop.attempts}


async def test_contact_details_from_alerts_and_logs_are_masked_but_those_of_responders_stay(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        incident = await store_as_earlier_version(shop)
        assert find_contacts(await send_queued(shop, incident, TEXT)) == {RESPONDER, ON_CALL}
        async with shop.database.write() as unit:
            await record_manual_change(unit, incident, "postmortem.written", "communication", {"markdown": TEXT})
            await record_manual_change(unit, incident, "postmortem.edited", RESPONDER, {"markdown": TEXT})
        async with shop.database.read() as unit:
            assert find_contacts(await unit.ledger.of_incident(incident)) == {RESPONDER, ON_CALL}
            for kind in ("postmortem.written", "postmortem.edited", "update.published"):
                (event,) = await unit.ledger.newest_of(incident, (kind,), 1)
                assert find_contacts(event.payload) == {RESPONDER, ON_CALL}
        assert (await shop.database.verify_ledger()).valid


async def test_a_queued_message_shows_a_limited_role_only_the_log_lines_of_its_own_services(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        await shop.give_roles(ana="responder", ben="responder:checkout", cy="responder:cart")
        incident = await store_as_earlier_version(shop)
        bodies = await send_queued(shop, incident, f'The job "nightly" is late.\n{QUOTATION}')
        assert {name for name in ("ana", "ben", "cy") if "no shard" in bodies[name]} == {"ana", "cy"}
        assert 'The job "nightly" is late.\ncart logged "[hidden]" at' in bodies["ben"]
