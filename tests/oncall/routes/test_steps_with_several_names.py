"""A later step of a route can name several recipients."""

import tomllib
from datetime import UTC, datetime

import pytest

from incident_commander.oncall.routes.documents import build_routes_document, format_routes_toml, parse_routes_document
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.routing_file import RoutingError
from incident_commander.web.views.on_call.forms.fields import RoutesDraft
from incident_commander.web.views.on_call.forms.routes import build_route_form
from incident_commander.web.views.on_call.forms.step_options import build_step_options_form

NOW = datetime(2027, 1, 4, tzinfo=UTC)


def routes(*then):
    people = {name: {"notify": [f"json://{name}.example"]} for name in ("ana", "ben", "cy")}
    return {"people": people, "routes": [{"notify": ["ana"], "then": list(then)}]}


def submit(form, changes):
    form.submit({field.name: field.value for field in form.fields} | changes)


def test_the_names_are_paged_in_one_step_and_survive_an_export():
    file = parse_routes_document(routes(["ben", "cy"], "ben"))

    steps = Routing((), file).chain(file.routes[0], NOW).steps
    assert [tuple(person.name for person in step) for step in steps] == [("ana",), ("ben", "cy"), ("ben",)]
    assert parse_routes_document(tomllib.loads(format_routes_toml(build_routes_document(file)))) == file
    assert parse_routes_document(routes(["ben"])).routes[0].key == '[["ana"], ["ben"]]'


@pytest.mark.parametrize(
    ("step", "message"), [([], "a list of names"), (5, "a list of names"), (["ben", "di"], "'di'")]
)
def test_a_wrong_step_is_refused(step, message):
    with pytest.raises(RoutingError, match=message):
        parse_routes_document(routes(step))


def test_the_forms_add_keep_and_remove_a_name():
    draft = RoutesDraft(routes("ben"), [], NOW)

    submit(build_step_options_form(draft, "1"), {"also-2": "cy"})
    submit(build_route_form(draft, "1"), {})
    assert draft.routes["routes"][0]["then"] == [["ben", "cy"]]
    draft.remove("people", "ben")
    assert draft.routes["routes"][0]["then"] == ["cy"]
