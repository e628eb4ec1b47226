"""Teams and a wait for each step, from the routes file to the editor's forms."""

import tomllib
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.oncall.notification import QueuedPage
from incident_commander.oncall.decisions.escalation import walk_escalation_chain
from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.routes.documents import build_routes_document, format_routes_toml, parse_routes_document
from incident_commander.oncall.routes.preview import preview_escalations
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.routing_file import RoutingError
from incident_commander.web.views.on_call.forms import FORMS
from incident_commander.web.views.on_call.forms.fields import RoutesDraft

NOW = datetime(2027, 1, 9, 3, tzinfo=UTC)  # a Saturday
STEPS = {"notify": ["ana"], "then": ["ben", "leads"], "take_within_minutes": [5, 15, 30]}


def document(*routes, **teams):
    weekdays = {"people": ["ana"], "start": "2026-01-05", "hours": ["Mon-Fri 09:00-17:00 UTC"]}
    return {
        "people": {name: {"notify": [f"ntfys://{name}"]} for name in ("ana", "ben", "cy", "dee")},
        "channels": {"chat": ["ntfys://chat"]},
        "schedules": {"days": {"time_zone": "UTC", "layers": [weekdays]}},
        "teams": {"leads": ["cy", "dee"], **teams},
        "routes": list(routes or [STEPS]),
    }


def edited(routes, kind, subject, **answers):
    draft = RoutesDraft(build_routes_document(parse_routes_document(routes)), [], NOW)
    form = FORMS[kind](draft, subject)
    form.submit({each.name: each.value for each in form.fields} | answers)
    return build_routes_document(parse_routes_document(draft.routes))


def routing_of(routes, folder):
    file = parse_routes_document(routes)
    return Routing((), file, OnCall(file.schedules, file.people, folder))


def pages_of(chain, minutes):
    """Who is paged in which minute, if every page is delivered at once and nobody acknowledges."""
    pages, paged = {}, []
    for minute in range(minutes):
        now = NOW + timedelta(minutes=minute)
        for due in walk_escalation_chain(chain, list(pages.values()), now, urgent=True).owed:
            if (due.step, due.channel) not in pages:
                pages[due.step, due.channel] = QueuedPage(step=due.step, channel=due.channel, delivered_at=now)
                paged.append((minute, due.channel.partition(":")[0]))
    return paged


def test_each_step_has_its_own_wait_and_a_team_is_paged_together(tmp_path):
    routing = routing_of(document(), tmp_path)
    chain = routing.chain(routing.file.routes[0], NOW)

    assert pages_of(chain, 56) == [(0, "ana"), (5, "ben"), (20, "cy"), (20, "dee"), (50, "ana"), (55, "ben")]
    assert [step.after_minutes for step in preview_escalations(routing, NOW)[0].steps] == [0, 5, 20]


def test_the_steps_keep_their_waits_after_a_handover(tmp_path):
    routing = routing_of(document(), tmp_path)
    chain = routing.build_handover_chain(routing.chain(routing.file.routes[0], NOW), to="ben", by="ana")

    assert pages_of(chain, 36) == [(0, "ben"), (5, "cy"), (5, "dee"), (35, "ana")]


@pytest.mark.parametrize(
    ("members", "first"), [(["days", "leads"], {"cy", "dee"}), (["days", "chat"], {"ben", "chat"})]
)
def test_a_gap_in_a_team_needs_a_stand_in_only_if_the_team_reaches_no_person(tmp_path, members, first):
    routing = routing_of(document({"notify": "shop", "then": "ben"}, shop=members), tmp_path)

    assert {each.name for each in routing.chain(routing.file.routes[0], NOW).steps[0]} == first


@pytest.mark.parametrize(
    ("routes", "message"),
    [
        (document(STEPS | {"take_within_minutes": [5, 10]}), "must have a length of 3"),
        (document(STEPS | {"take_within_minutes": [5, 0, 5]}), "between 1 and 1440"),
        (document(STEPS | {"take_within_minutes": "soon"}), "write a number of minutes"),
        (document(leads=["cyy"]), "has the member 'cyy'"),
        (document(leads=["all"], all=["leads"]), "contains itself"),
        (document(ana=["ben"]), "used twice"),
    ],
)
def test_a_mistake_in_a_team_or_in_the_waits_is_explained(routes, message):
    with pytest.raises(RoutingError, match=message):
        parse_routes_document(routes)


def test_an_export_keeps_teams_and_waits_and_the_key_depends_only_on_the_recipients():
    file = parse_routes_document(document())

    assert parse_routes_document(tomllib.loads(format_routes_toml(build_routes_document(file)))) == file
    assert file.routes[0].key == '[["ana"], ["ben", "leads"]]'
    assert "imported_from" not in repr(file)


def test_editing_a_route_keeps_what_was_not_changed():
    conditions = {"matchers": ['team=~"(?-i)a,b"', 'tier!="3"'], "hours": ["Fri 18:00-Mon 09:00 UTC"]}
    route = STEPS | conditions | {"repeat": 7, "imported_from": "Opsgenie"}
    routes = document(route, {"notify": "ana"})

    assert edited(routes, "route", "1")["routes"][0] == route
    assert edited(routes, "route", "1", **{"wait-2": "20"})["routes"][0] == route | {"take_within_minutes": [5, 20, 30]}


def test_a_removed_step_takes_its_wait_with_it():
    assert edited(document(), "remove-person", "ben")["routes"][0]["take_within_minutes"] == [5, 30]


def test_a_team_is_renamed_in_its_routes_and_is_removed_with_its_last_member():
    renamed = edited(document(), "team", "leads", name="managers", members="Cy\r\n")
    assert renamed["teams"] == {"managers": {"members": ["cy"]}}
    assert renamed["routes"][0]["then"] == ["ben", "managers"]

    removed = edited(renamed, "remove-person", "cy")
    assert "teams" not in removed
    assert removed["routes"] == [{"notify": ["ana"], "then": ["ben"], "take_within_minutes": [5, 15]}]


@pytest.mark.parametrize(
    ("kind", "subject", "answers", "message"),
    [
        ("route", "1", {"wait-2": "-1"}, r"^Wait after step 2 \(minutes\): enter a number from"),
        ("route", "1", {"page_risks_outside": "often"}, "^Working hours: "),
        ("team", "leads", {"members": "lead"}, "^there is no person, .* named 'lead'; correct the name"),
        ("team", "leads", {"members": "leads"}, "cannot be a member of itself"),
    ],
)
def test_a_mistake_in_a_form_is_explained_in_the_words_of_that_form(kind, subject, answers, message):
    with pytest.raises(RoutingError, match=message):
        edited(document(), kind, subject, **answers)
