"""The forms for people and shared channels."""

from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.routing_file import RoutingError

from .contact_fields import ContactFields, build_removal_field
from .fields import URL_EXAMPLE, Form, FormField, RoutesDraft, SubmittedValues, build_select_field, split_list_field

_INVITE_APPROVER = "/invite approver"
_INVITATIONS = {
    _INVITE_APPROVER: "Invite them as an approver, who may approve fixes",
    "/invite": "Invite them as a responder, who may not approve fixes",
}
"""The choices that create an account. No account has a slash in its name."""


def build_person_form(draft: RoutesDraft, name: str) -> Form:
    """Return the form for a person's channels, account and other names."""
    person: Document = draft.section("people")[name] if name else {"notify": []}
    contacts = ContactFields(person)
    accounts = dict.fromkeys((person.get("account", ""), *(e.name for e in draft.accounts if e.status != "revoked")))
    choices = [("", "No account"), *_INVITATIONS.items(), *((e, e) for e in accounts if e)]
    fields = [
        *(() if name else (FormField(name="name", label="Name", required=True, wide=True),)),
        *contacts.fields(),
        *(contacts.urgent.fields() if name else ()),
        build_select_field(
            "account", "Account", person.get("account", "") if name else _INVITE_APPROVER, choices, wide=True
        ),
        FormField(
            name="names",
            label="Other names in calendars, and Slack member ID",
            value=", ".join(person.get("names", ())),
            wide=True,
        ),
        FormField(name="time_zone", label="Time zone", example="Europe/Berlin", value=person.get("time_zone", "")),
    ]

    def apply(answers: SubmittedValues) -> None:
        own = name or draft.new_name(answers["name"])
        person.pop("urgent", None)
        person.update(contacts.apply(answers, own))
        answers.copy_to(person, names=split_list_field, time_zone=str)
        person["account"] = _account(draft, own, answers["account"])
        draft.section("people")[own] = person

    return Form(f"Edit {name}" if name else "Add a person", fields, apply, is_removable=bool(name))


def build_channel_form(draft: RoutesDraft, name: str) -> Form:
    """Return the form for a shared channel, such as a team's chat."""
    present = dict(enumerate(draft.section("channels")[name] if name else [], 1))
    fields = [
        *(() if name else (FormField(name="name", label="Name", required=True, wide=True),)),
        *(build_removal_field(place, url) for place, url in present.items()),
        FormField(name="url", label="Add a URL" if name else "URL", example=URL_EXAMPLE, required=not name, wide=True),
    ]

    def apply(answers: SubmittedValues) -> None:
        kept = [url for place, url in present.items() if not answers[f"remove-{place}"]]
        if not (urls := [*kept, *filter(None, [answers["url"]])]):
            raise RoutingError("a shared channel needs a URL; add one, or remove the channel")
        draft.section("channels")[name or draft.new_name(answers["name"])] = urls

    return Form(f"Edit {name}" if name else "Add a shared channel", fields, apply, is_removable=bool(name))


def build_person_removal_form(draft: RoutesDraft, name: str) -> Form:
    """Return the change that removes a person, also from rotations and routes. Their account remains."""

    def apply(_: SubmittedValues) -> None:
        draft.remove("people", name)
        for title, schedule in draft.section("schedules").items():
            _leave_layers(draft, title, schedule, name)

    return Form(f"Remove {name}", [], apply)


def _account(draft: RoutesDraft, name: str, choice: str) -> str:
    return draft.account_for(name, may_approve=choice == _INVITE_APPROVER) if choice in _INVITATIONS else choice


def _leave_layers(draft: RoutesDraft, title: str, schedule: Document, name: str) -> None:
    for index, layer in enumerate(schedule.get("layers", ())):
        turns = [[turn] if isinstance(turn, str) else turn for turn in layer["people"]]
        remaining = [[each for each in turn if each != name] for turn in turns if set(turn) != {name}]
        if not any(remaining):
            raise RoutingError(f"{name} is the only person in a layer of {title}; change that layer first")
        if remaining != turns:
            draft.set_turns(schedule, index, remaining)
