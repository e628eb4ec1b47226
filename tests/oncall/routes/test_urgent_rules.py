"""People have urgent and ordinary rules, in which a call or a text can wait for their number."""

import pytest

from incident_commander.core.access.rights import Rights
from incident_commander.incidents.people.assignment import assign_incident
from incident_commander.oncall.channels.addresses import ContactAddress
from incident_commander.oncall.routes.directory import Directory, PagingAccount
from incident_commander.oncall.routes.documents import build_routes_document, parse_routes_document, replace_urls
from incident_commander.oncall.routes.routing_file import RoutingError
from incident_commander.oncall.routes.unconnected import check_unconnected_addresses, describe_missing_numbers
from incident_commander.oncall.tested_addresses import TestedAddresses as Results
from incident_commander.web.views.on_call.addresses import build_address_rows

from ..invariants.watched_team import SENDERS
from ..team import team

PEOPLE = """
people.ana.notify = "json://mail.example"
people.ana.urgent = { notify = "json://siren.example", then = [{ after_minutes = 2, notify = "json://mail.example" }] }
people.ben.notify = "json://ben.example"
"""
CALL_FIRST = {"notify": "call:", "then": [{"after_minutes": 5, "notify": "json://ana.example"}]}


def receivers(sent):
    return [message.partition(":")[0] for message in sent]


def directory(person, *accounts):
    file = parse_routes_document({"people": {"ana": person}, "routes": [{"notify": "ana"}]})
    return Directory(file, accounts, senders=SENDERS)


def timetable(person):
    return [(contact.after.seconds // 60, *contact.channels) for contact in person.contacts]


@pytest.mark.parametrize(
    ("rules", "severity", "paged"),
    [
        (None, "high", "siren"),
        (None, "medium", "mail"),
        ("ordinary", "critical", "mail"),
        ("urgent", "medium", "siren"),
    ],
)
async def test_the_step_chooses_the_rules_or_else_the_severity_does(tmp_path, rules, severity, paged):
    steps = f'steps = [{{ number = 1, rules = "{rules}" }}]' if rules else ""
    async with team(tmp_path, f'[[routes]]\nnotify = "ana"\n{steps}', people=PEOPLE) as shop:
        assert receivers(await shop.fire("Errors", severity)) == [paged]


async def test_a_later_step_pages_the_same_person_by_their_urgent_rules(tmp_path):
    route = '[[routes]]\nnotify = "ana"\nthen = "ana"\nrepeat = false\nsteps = [{ number = 1, rules = "ordinary" }]'
    async with team(tmp_path, route, people=PEOPLE) as shop:
        sent = [await shop.fire("Errors"), await shop.wait(599), await shop.wait(1), await shop.wait(120)]
        assert list(map(receivers, sent)) == [["mail"], [], ["siren"], ["mail"]]


async def test_a_failure_does_not_wait_for_the_channels_of_the_other_rules(tmp_path):
    route = '[[routes]]\nnotify = "ana"\nthen = "ben"\nsteps = [{ number = 1, rules = "ordinary" }]'
    async with team(tmp_path, route, people=PEOPLE) as shop:
        shop.down = {"mail"}
        assert receivers(await shop.fire("Errors")) == ["ben"]


async def test_updates_use_the_ordinary_rules(tmp_path):
    async with team(tmp_path, '[[routes]]\nnotify = "ana"', people=PEOPLE) as shop:
        assert receivers(await shop.fire("Errors")) == ["siren"]
        await shop.acknowledge("Errors")
        assert receivers(await shop.resolve("Errors") + await shop.wait(600)) == ["mail"]


@pytest.mark.parametrize(("severity", "notified"), [("critical", "siren"), ("medium", "mail")])
async def test_the_severity_chooses_the_rules_that_announce_an_assignment(tmp_path, severity, notified):
    async with team(tmp_path, '[[routes]]\nnotify = "ben"', people=PEOPLE) as shop:
        await shop.fire("Errors", severity)
        await assign_incident(
            shop.database, shop.notifications.routing, (await shop.incident("Errors")).id, "ana", "ben"
        )
        assert receivers(await shop.settle()) == [notified]


async def test_a_paging_service_in_urgent_rules_still_hears_of_the_end(tmp_path):
    people = 'people.ana = { notify = "json://mail.example", urgent.notify = "pagerduty://key@token" }\n'
    async with team(tmp_path, '[[routes]]\nnotify = "ana"', people=people) as shop:
        (pager,) = receivers(await shop.fire("Errors"))
        assert receivers(await shop.resolve("Errors") + await shop.wait(600)) == [pager]


def test_a_call_without_a_number_is_listed_and_does_not_delay_the_next_channel():
    people = directory(CALL_FIRST)
    assert timetable(people.by_name["ana"]) == [(0, "ana: json://ana.example")]
    assert describe_missing_numbers(people).startswith("ana needs a phone number.")
    assert check_unconnected_addresses(people) == ""
    (row,) = build_address_rows(people.by_name["ana"], Results(None, {}), is_admin=True)
    assert (row.label, row.status) == ("Call", "Number needed")


def test_it_takes_its_place_once_the_routes_have_a_number():
    people = directory(CALL_FIRST | {"urgent": {"notify": "sms:+14155550123"}})
    assert timetable(people.by_name["ana"]) == [(0, "ana: call"), (5, "ana: json://ana.example")]
    assert list(people.channels["ana: call"].twilio.numbers) == ["+14155550123"]
    assert describe_missing_numbers(people) == ""


@pytest.mark.parametrize(("method", "count"), [("sms", 2), ("call", 1)])
def test_the_number_in_an_account_is_called_once(method, count):
    own = SENDERS[method].channel("+14155550123")
    addresses = {own.name: ContactAddress(method, "+14155550123")}
    account = PagingAccount("ana", Rights(), channel_state=1, make_channels=lambda: [own], addresses=addresses)
    people = directory(CALL_FIRST | {"account": "ana"}, account)
    lines = [people.channels[name].twilio for name in people.by_name["ana"].contacts[0].channels]
    assert (len(lines), sum(line.is_call for line in lines)) == (count, 1)


@pytest.mark.parametrize("urgent", [True, False])
@pytest.mark.parametrize("entries", [("call:", "json://ana.example"), ("json://ana.example", "call:")])
def test_rules_without_a_working_channel_are_replaced_by_the_others(entries, urgent):
    ana = directory({"notify": entries[0], "urgent": {"notify": entries[1]}}).by_name["ana"]
    assert timetable(ana.select_rules(urgent=urgent)) == [(0, "ana: json://ana.example")]


def test_a_shared_channel_needs_its_number():
    with pytest.raises(RoutingError, match="needs a phone number"):
        parse_routes_document({"channels": {"desk": "call:"}, "routes": [{"notify": "desk"}]})


def test_the_urls_of_urgent_rules_are_secret():
    person = {"notify": [], "urgent": CALL_FIRST | {"notify": "json://siren.example"}}
    file = parse_routes_document({"people": {"ana": person}, "routes": [{"notify": "ana"}]})
    assert parse_routes_document(document := build_routes_document(file)) == file
    assert "://" not in str(replace_urls(document, lambda *_: "hidden"))


def test_a_person_without_urgent_rules_has_the_text_whose_digest_older_workers_compare():
    file = parse_routes_document({"people": {"ana": {"notify": "json://ana.example"}}, "routes": [{"notify": "ana"}]})
    assert repr(file.people["ana"]) == "Person(notify=('json://ana.example',), then=(), names=(), account='')"
