"""The editor's forms keep what an import puts into a layer."""

import copy
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.routes.documents import build_routes_document, parse_routes_document
from incident_commander.oncall.routes.routing_file import RoutingError
from incident_commander.web.views.on_call.forms import FORMS
from incident_commander.web.views.on_call.forms.fields import RoutesDraft

NOW = datetime(2027, 3, 10, 12, tzinfo=UTC)
TURN = timedelta(hours=8)
IMPORTED = {
    "people": ["ana", [], "ben"],
    "rotation": "hourly",
    "every": 8,
    "start": "2027-03-09",
    "handover": "17:00",
    "joins_previous": True,
    "active_from": "2027-03-10T08:15:30+01:00",
    "active_until": "2027-06-01T12:00:00+02:00",
}


@pytest.fixture
def draft():
    layers = [{"people": [name], "start": "2027-01-04"} for name in ("eve", "dev")]
    document = {
        "people": {name: {"notify": "json://127.0.0.1:9/"} for name in ("ana", "ben", "cleo", "dev", "eve")},
        "schedules": {
            "shop": {"time_zone": "Europe/Berlin", "layers": [*layers, IMPORTED]},
            "backup": {"backup_of": "shop"},
        },
        "routes": [{"notify": "shop"}],
    }
    return RoutesDraft(build_routes_document(parse_routes_document(document)), [], NOW)


def submit(draft, form, subject, **changes):
    shown = FORMS[form](draft, subject)
    shown.submit({each.name: each.value for each in shown.fields} | changes)


def on_call(draft, moment=NOW, schedule="shop"):
    routes = parse_routes_document(draft.routes)
    return OnCall(routes.schedules, routes.people, Path()).people_of(schedule, moment)


def test_saving_a_layer_unchanged_loses_nothing(draft):
    before = parse_routes_document(copy.deepcopy(draft.routes))
    submit(draft, "layer", "3 shop")
    assert parse_routes_document(draft.routes).schedules == before.schedules


def test_the_current_turn_goes_on_when_somebody_joins_an_hourly_layer(draft):
    submit(draft, "layer", "3 shop", people="cleo, ana, (nobody), ben")
    turns = [on_call(draft, NOW + number * TURN) for number in range(4)]
    assert turns == [("ben", "dev"), ("cleo", "dev"), ("ana", "dev"), ("dev",)]


def test_the_backup_comes_from_a_joined_layer(draft):
    assert on_call(draft, schedule="backup") == ("ana",)


def test_a_joined_layer_still_replaces_lower_layers_when_its_partner_is_removed(draft):
    submit(draft, "remove-layer", "2 shop")
    assert on_call(draft) == ("ben",)


def test_the_end_is_typed_in_the_time_zone_of_the_layer(draft):
    with pytest.raises(RoutingError, match="not a date and a time"):
        submit(RoutesDraft(copy.deepcopy(draft.routes), [], NOW), "layer", "3 shop", active_until="soon")
    submit(draft, "layer", "3 shop", active_until="2027-03-10 13:00")
    assert (on_call(draft, NOW - timedelta(minutes=1)), on_call(draft)) == (("ben", "dev"), ("dev",))
