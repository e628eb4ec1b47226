"""People are paged on the push devices, numbers and addresses that they add to their accounts."""

import json
from base64 import urlsafe_b64decode

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec

from incident_commander.core.access.accounts import Accounts
from incident_commander.core.event import INSTALLATION
from incident_commander.core.settings import Settings
from incident_commander.oncall.channels import BadChannel, Message
from incident_commander.oncall.channels.web_push import Subscription
from incident_commander.oncall.pager_testing import TooManyTests
from incident_commander.oncall.personal.service import LastChannel, PersonalChannels
from incident_commander.oncall.personal.templates import ChannelTemplate
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.routing_file import load_routing

from .push_service import PushService, push_service
from .team import team

ROUTES = 'people.ana.account = "ana lima"\n[[routes]]\nnotify = "ana"\nthen = "ben"\n'
ANA, PHONE = "Ana Lima", "ana: push (Phone)"
SMS = "json://user:secret-of-the-gateway@sms.example/send/{phone}"


@pytest.fixture
async def shop(tmp_path):
    """A team in which Ana has one push device."""
    async with team(tmp_path, ROUTES) as made:
        with push_service() as made.push:
            made.settings = Settings(push_services=[made.push.url], public_url="https://ic.example")
            made.routing, made.accounts = made.notifications.routing, Accounts(made.database)
            made.personal = PersonalChannels(made.database, made.routing, made.settings)
            await made.accounts.invite(ANA, "responder", "admin")
            made.key = await made.personal.public_key()
            await made.personal.add_device(ANA, "Phone", Subscription(**made.push.subscription()))
            made.device = made.personal.entries(ANA)[0].id
            yield made


async def changes(shop):
    async with shop.database.read() as unit:
        events = await unit.ledger.newest_of(INSTALLATION, ["access.changed"], 100)
    return [" ".join(each.payload[key] for key in ("name", "change", "detail")).strip() for each in reversed(events)]


async def test_a_page_is_encrypted_for_the_device_and_signed_with_the_key_that_browsers_get(shop):
    assert await shop.fire("Errors") == ["ana: CRITICAL, needs you"]
    (message,), ((_, headers, _),) = shop.push.messages, shop.push.requests
    sent = shop.attempts[0].message
    assert (message["title"], message["url"], message["tag"]) == (sent.subject, sent.link, sent.key)
    assert "/api/ack/" in message["url"]
    assert "Affected: checkout" in message["body"]
    assert "http" not in message["body"]
    assert (headers["urgency"], headers["ttl"], headers["content-encoding"]) == ("high", "3600", "aes128gcm")
    token, key = headers["authorization"].removeprefix("vapid t=").split(", k=")
    public = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), urlsafe_b64decode(f"{shop.key}=="))
    claims = jwt.decode(token, public, ["ES256"], audience="http://127.0.0.1")
    assert (key, claims["sub"]) == (shop.key, "mailto:incident-commander@ic.example")


@pytest.mark.parametrize("text", ['"', "\x01", "🔥"])
async def test_a_long_message_fits_into_4096_bytes_and_keeps_its_link(shop, text):
    message = Message(text * 5000, text * 5000, "critical", link="https://ic.example/api/ack/inc-1/token")
    assert await shop.routing.channels[PHONE].send(message) == ""
    assert len(shop.push.requests[0][2]) <= 4096
    assert shop.push.messages[0]["url"] == message.link


async def test_a_push_keeps_text_that_has_a_link_and_leaves_out_our_own_links_and_commands(shop):
    kept = ["https://shop.example/cart answers 500", "Down: https://shop.example", "https://shop.example/pay"]
    ours = ["Command: kubectl get pods", "Runbook: https://wiki.example/a", "https://ic.example/ops/incidents/inc-1"]
    message = Message("Errors", "\n".join((*kept, *ours)), "critical", link="https://ic.example/ops")
    assert await shop.routing.channels[PHONE].send(message) == ""
    assert shop.push.messages[0]["body"].splitlines() == kept


@pytest.mark.parametrize("host", ["localhost", "ic.local", "ic.corp.internal", "pager", "10.0.0.7", "[fd00::7]"])
async def test_a_private_host_name_is_not_used_as_the_contact(shop, host):
    settings = Settings(push_services=[shop.push.url], public_url=f"https://{host}")
    assert (await PersonalChannels(shop.database, shop.routing, settings).send_test(ANA, shop.device)).failure == ""
    assert shop.push.contacts == ["mailto:incident-commander@example.com"]


async def test_a_push_whose_contact_is_refused_is_sent_again_with_another(shop):
    shop.push.refused_contact = "mailto:incident-commander@ic.example"
    assert (await shop.personal.send_test(ANA, shop.device)).failure == ""
    assert shop.push.contacts == [shop.push.refused_contact, "mailto:incident-commander@example.com"]


@pytest.mark.parametrize("status", [503, 307])
async def test_a_failed_push_is_retried_and_a_redirect_is_not_followed(shop, status):
    shop.push.status = status
    await shop.fire("Errors")
    assert str(status) in (await shop.notifications.state())[0].detail
    shop.push.status = 201
    await shop.wait(20)
    assert len(shop.push.messages) == len(shop.push.requests) == 2
    async with shop.database.read() as unit:
        assert not await unit.outbox.waiting()


@pytest.mark.parametrize("status", [404, 410])
async def test_an_expired_device_is_removed_and_the_escalation_moves_on(shop, status):
    shop.push.status, shop.down = status, {"ana"}
    assert [each.split(":")[0] for each in await shop.fire("Errors")] == ["ben"]
    await shop.wait(20)
    assert (len(shop.push.requests), shop.personal.entries(ANA)) == (1, ())
    assert (await changes(shop))[-1] == "Ana Lima push device expired Phone"


async def with_push_only(shop, routes):
    shop.file.write_text(
        'people.ana = { notify = [], account = "ana lima" }\npeople.ben.notify = "json://ben.example"\n'
        f'channels.chat = "json://chat.example"\nroutes = [{routes}]'
    )
    await shop.routing.replace(load_routing(shop.file))
    shop.push.status = 410


async def test_the_owner_of_an_expired_device_is_notified_once_and_can_add_it_again(shop):
    shop.push.status = 410
    await shop.personal.send_test(ANA, shop.device)
    for _ in range(2):
        await shop.personal.announce_expired(shop.notifications)
    assert await shop.settle() == ["ana: Your push device Phone has expired"]
    assert [each.name for each in shop.personal.list_expired_devices(ANA)] == ["Phone"]
    await shop.personal.add_device(ANA, "Phone", Subscription(**shop.push.subscription("/send/another")))
    assert (shop.personal.list_expired_devices(ANA), PHONE in shop.routing.channels) == ([], True)


@pytest.mark.parametrize(
    ("routes", "paged"),
    [
        ('{ notify = "ana", then = "ben" }', ["ben"]),
        ('{ services = "checkout", notify = "ana" }, { notify = "chat" }', ["ben", "chat", "chat"]),
        ('{ notify = "ana" }', ["ben", "chat"]),
    ],
)
async def test_a_person_who_loses_their_last_channel_is_reported_and_somebody_else_is_paged(shop, routes, paged):
    await with_push_only(shop, routes)
    assert [each.split(":")[0] for each in await shop.fire("Errors")] == paged
    (row,) = (each for each in await shop.notifications.state() if each.name == "on call")
    assert row.state == "degraded"
    assert "ana has no channel" in row.detail


async def test_an_update_that_waits_only_for_an_expired_device_is_dropped(shop):
    await with_push_only(shop, '{ notify = "chat" }')
    async with shop.database.write() as unit:
        assert await shop.notifications.tell(unit, ["ana"], "You are now on call", "Your shift has begun.")
    assert (await shop.settle(), len(shop.push.requests)) == ([], 1)
    async with shop.database.read() as unit:
        assert not await unit.outbox.waiting()


async def test_a_new_invitation_expires_devices_and_keeps_addresses(shop):
    await shop.personal.put_template("SMS", SMS, "admin")
    await shop.personal.add_address(ANA, "SMS", "+14155550123")
    await shop.accounts.accept(
        await shop.accounts.invite(ANA, "responder", "admin", resets=True), "a long enough password"
    )
    await shop.personal.load()
    assert shop.routing.channels_of("ana") == ("ana: json://ana.example", "ana: SMS (personal)")
    (expired,) = shop.personal.list_expired_devices(ANA)
    assert "new invitation" in expired.advice
    with pytest.raises(LastChannel):
        await shop.personal.remove(ANA, "address/SMS")
    await shop.personal.remove(ANA, expired.id)
    assert shop.personal.list_expired_devices(ANA) == []
    await shop.accounts.revoke(ANA, "admin")
    await shop.accounts.invite(ANA, "responder", "admin")
    await shop.personal.load()
    assert shop.personal.entries(ANA) == ()


async def test_a_revoked_account_gets_no_pushes_even_after_a_new_invitation(shop):
    await shop.accounts.revoke(ANA, "admin")
    await shop.personal.load()
    await shop.fire("Errors")
    with pytest.raises(BadChannel, match="revoked"):
        await shop.personal.add_device(ANA, "Phone", Subscription(**shop.push.subscription()))
    await shop.accounts.invite(ANA, "responder", "admin")
    await shop.personal.load()
    assert (shop.push.requests, shop.routing.channels_of("ana")) == ([], ("ana: json://ana.example",))


async def test_another_worker_gets_the_same_channels_and_key_and_keeps_them_when_the_routes_change(shop):
    await shop.personal.put_template("SMS", SMS, "admin")
    await shop.personal.add_address(ANA, "SMS", "+1 (415) 555-0123")
    routing = Routing((), shop.routing.file)
    other = PersonalChannels(shop.database, routing, shop.settings)
    await other.load()
    await routing.replace(shop.routing.file)
    assert routing.channels_of("ana") == shop.routing.channels_of("ana")
    assert routing.channels_of("ana") == ("ana: json://ana.example", PHONE, "ana: SMS (personal)")
    assert (await other.public_key(), other.people(ANA), other.people("Ben")) == (shop.key, ["ana"], [])


async def test_a_push_service_that_is_no_longer_listed_gets_nothing(shop):
    unlisted = PersonalChannels(shop.database, shop.routing, Settings())
    assert "IC_PUSH_SERVICES" in (await unlisted.send_test(ANA, shop.device)).failure
    assert shop.push.requests == []


async def test_neither_the_ledger_nor_the_stored_values_reveal_a_secret(shop):
    await shop.personal.put_template("SMS", SMS, "admin")
    await shop.personal.add_address(ANA, "SMS", "+14155550123")
    assert (await changes(shop))[1:] == [
        "Ana Lima push device added Phone",
        "SMS channel template added",
        "Ana Lima personal channel added SMS",
    ]
    async with shop.database.read() as unit:
        stored = [await unit.values.get(name) for name in await unit.values.names("saved/")]
    assert len(stored) == 3
    assert not any(secret in json.dumps(stored) for secret in ("secret-of", "4155550123", "PRIVATE KEY"))


async def test_removing_the_last_channel_needs_a_confirmation(shop):
    await shop.personal.put_template("SMS", SMS, "admin")
    with pytest.raises(LastChannel):
        await shop.personal.remove(ANA, shop.device)
    await shop.personal.add_address(ANA, "SMS", "+14155550123")
    with pytest.raises(BadChannel, match="no longer have"):
        await shop.personal.remove("Ben", shop.device, confirmed=True)
    await shop.personal.remove(ANA, shop.device)
    with pytest.raises(LastChannel, match="ana lima"):
        await shop.personal.remove_templates(["SMS"], "admin")
    assert "ana: SMS (personal)" in shop.routing.channels
    await shop.personal.remove_templates(["SMS"], "admin", confirmed=True)
    assert shop.routing.channels_of("ana") == ("ana: json://ana.example",)


async def test_a_device_that_is_added_again_is_not_duplicated_and_keeps_its_limit_on_tests(shop):
    assert [(await shop.personal.send_test(ANA, shop.device)).failure for _ in range(3)] == ["", "", ""]
    for path in ("/send/secret-of-the-device", "/send/another"):
        await shop.personal.add_device(ANA, "Phone", Subscription(**shop.push.subscription(path)))
    assert [each.name for each in shop.personal.entries(ANA)] == ["Phone", "Phone 2"]
    with pytest.raises(TooManyTests):
        await shop.personal.send_test(ANA, shop.device)


@pytest.mark.parametrize(
    "origin",
    [
        "http://fcm.googleapis.com",
        "https://fcm.googleapis.com:8443",
        "https://fcm.googleapis.com.example.com",
        "https://fcm.googleapis.com@example.com",
        "https://example.com\\.push.apple.com",
        "https://example.com/.push.apple.com",
        "https://example.com#.push.apple.com",
        "https://localhost",
    ],
)
def test_a_subscription_must_be_at_a_known_push_service(origin):
    Subscription(**PushService("https://web.push.apple.com").subscription()).check(())
    with pytest.raises(BadChannel):
        Subscription(**PushService(origin).subscription()).check(())


@pytest.mark.parametrize("key", ["p256dh", "auth"])
def test_a_subscription_needs_valid_keys(key):
    with pytest.raises(BadChannel, match="keys"):
        Subscription(**PushService("https://fcm.googleapis.com").subscription() | {key: "AAAA"}).check(())


@pytest.mark.parametrize(
    "url",
    [
        "json://{id}/secret",
        "json://user:{id}@example.com/secret",
        "json://user:secret/{id}/@example.com",
        "json://example.com/secret",
        "json://example.com/secret/{id}/{phone}",
        "mailto://user:secret@example.com?smtp={id}",
        "nothing://secret/{id}",
    ],
)
def test_a_template_needs_one_placeholder_in_the_place_of_a_recipient(url):
    with pytest.raises(BadChannel) as refused:
        ChannelTemplate("SMS", url).check()
    assert "secret" not in str(refused.value)


@pytest.mark.parametrize(
    ("placeholder", "valid"), [("{phone}", "+14155550123"), ("{email}", "ana+pages@example.com"), ("{id}", "ana_1")]
)
@pytest.mark.parametrize("more", ["/x", "?verify=no", "&cc=x", "#x", ",x", " x", "\n", "%2Fx", "@example.org"])
def test_a_recipient_cannot_add_anything_to_the_url(placeholder, valid, more):
    template = ChannelTemplate("Text", f"json://example.com/{placeholder}")
    template.channel(valid)
    with pytest.raises(BadChannel, match="is not valid for Text"):
        template.channel(valid + more)


@pytest.mark.parametrize(
    ("url", "recipient"),
    [
        (f"twilio://AC{'a' * 32}:{'b' * 32}@+14155550100/{{phone}}?method=call", "+442071838750"),
        ("mailtos://user:password@example.com?to={email}", "ana+pages@example.org"),
        ("tgram://123456789:abcdefg_hijklmnop/{id}", "987654321"),
    ],
)
def test_the_service_gets_the_recipient_as_its_only_target(url, recipient):
    template = ChannelTemplate("Text", url)
    template.check()
    (target,) = template.channel(recipient)._plugin.targets
    assert recipient in str(target)
