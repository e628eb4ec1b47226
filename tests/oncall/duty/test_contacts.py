"""The forms ask for a phone number and an email address, and keep whatever else a person has."""

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.web.views.on_call.forms import FORMS
from incident_commander.web.views.on_call.forms.fields import RoutesDraft

SMS, CALL, EMAIL, URL = "sms:+14155550123", "call:+14155550123", "ana@example.com", "saved:ntfy:0123"
USUAL = {
    "notify": [EMAIL],
    "then": [{"after_minutes": 2, "notify": [SMS]}, {"after_minutes": 3, "notify": [CALL]}],
}
UNUSUAL = {
    "notify": [URL],
    "then": [
        {"after_minutes": 0, "notify": [CALL, "sms:+442079460123"]},
        {"after_minutes": 0.1, "notify": [EMAIL]},
        {"after_minutes": 0.2, "notify": [CALL]},
    ],
}
IMPORTED = {
    "notify": [EMAIL],
    "then": [],
    "urgent": {"notify": ["call:"], "then": [{"after_minutes": 5, "notify": ["sms:", URL]}]},
}
NUMBERLESS = {"notify": ["call:"], "then": [{"after_minutes": 5, "notify": [EMAIL, "call:"]}]}


def edited(person, **answers):
    """Return a person's contacts after their form was sent, and the values that the form showed."""
    draft = RoutesDraft({"people": {"ana": dict(person)}}, [], get_utc_now())
    form = FORMS["person"](draft, "ana")
    shown = {each.name: each.value for each in form.fields}
    form.submit(shown | answers)
    after = draft.routes["people"]["ana"]
    return {key: after[key] for key in ("notify", "then", "urgent") if key in after}, shown


def test_both_forms_offer_a_text_after_two_minutes_and_a_call_after_five():
    assert edited({"notify": []}, phone="+1 (415) 555-0123", email=EMAIL)[0] == USUAL
    draft = RoutesDraft({}, [], get_utc_now())
    answers = {"name-1": "ana", "phone-1": "+1 415 555 0123", "email-1": EMAIL, "zone": "UTC", "order": "usual"}
    FORMS["start"](draft, "").submit(answers)
    assert draft.routes["people"]["ana"] == USUAL | {"account": ""}


@pytest.mark.parametrize(("person", "order"), [(USUAL, "usual"), (UNUSUAL, "custom")])
def test_an_unchanged_form_keeps_every_contact(person, order):
    after, shown = edited(person)
    assert (after, shown["order"]) == (person, order)


def test_the_times_count_from_the_first_page():
    after, shown = edited(USUAL, order="custom", **{"at-call": "1", "at-sms": "", "at-email": "10"})
    assert (shown["at-sms"], shown["at-call"]) == ("2", "5")
    assert after == {
        "notify": [],
        "then": [{"after_minutes": 1, "notify": [CALL]}, {"after_minutes": 9, "notify": [EMAIL]}],
    }


def test_a_new_number_also_replaces_a_repeated_call():
    assert str(edited(UNUSUAL, phone="+14155550199")[0]) == str(UNUSUAL).replace("+14155550123", "+14155550199")


@pytest.mark.parametrize(
    ("answers", "says"),
    [
        ({"phone": "555 0123"}, "for ana, the phone number is not valid"),
        ({"order": "custom", "at-sms": "", "at-call": ""}, "enter a time for the text or the call"),
        ({"order": "custom", "at-sms": "-1"}, "0 or more minutes"),
    ],
)
def test_a_mistake_is_explained(answers, says):
    with pytest.raises(ValueError, match=says):
        edited(USUAL, **answers)


@pytest.mark.parametrize("person", [IMPORTED, NUMBERLESS])
def test_calls_and_texts_without_a_number_keep_their_places_and_get_the_number(person):
    assert edited(person)[0] == person
    after, _ = edited(person, phone="+14155550123")
    assert str(after) == str(person).replace("call:", CALL).replace("sms:", SMS)
    assert edited(after)[0] == after


def test_urgent_rules_are_added_and_removed():
    after, _ = edited(USUAL, urgent="own", **{"urgent-at-call": "0", "urgent-at-sms": "1"})
    assert after == USUAL | {"urgent": {"notify": [CALL], "then": [{"after_minutes": 1, "notify": [SMS]}]}}
    assert edited(after, urgent="")[0] == USUAL
    with pytest.raises(ValueError, match="at least one time"):
        edited(USUAL, urgent="own")


def test_the_form_of_a_route_sets_when_acknowledgements_expire():
    draft = RoutesDraft({"people": {"ana": USUAL}, "routes": [{"notify": ["ana"]}]}, [], get_utc_now())

    def submit(minutes):
        form = FORMS["route"](draft, "1")
        form.submit({field.name: field.value for field in form.fields} | {"page_again_after_minutes": minutes})
        return draft.routes["routes"][0].get("page_again_after_minutes")

    assert [submit(""), submit("30"), submit("")] == [None, 30, None]
    with pytest.raises(ValueError, match="Acknowledgements expire after"):
        submit("0")
