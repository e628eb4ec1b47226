"""The forms for schedules and for the layers of a rotation."""

from datetime import timedelta

from ....paging.routes.documents import Document
from ....paging.routes.routing_file import RoutingError
from .fields import Answers, Draft, Form, FormField, heading, listed, number, select

HOURS_EXAMPLE = "Mon-Fri 09:00-17:00 Europe/Berlin"
_PEOPLE_IN_EXAMPLE = 10
_GAPS = (("", "Warn when nobody is on call"), ("planned", "Do not warn about gaps"))


def schedule_form(draft: Draft, name: str) -> Form:
    """Return the form for a new schedule, or for the settings of an existing one."""
    schedule: Document = draft.section("schedules")[name] if name else {}
    zone = schedule.get("time_zone", "")
    fields = [
        *(() if name else (FormField(name="name", label="Name", required=True, wide=True),)),
        FormField(name="time_zone", label="Time zone", kind="text" if name else "zone", value=zone),
        select("gaps", "Gaps", "" if schedule.get("warn_of_gaps", True) else "planned", _GAPS),
    ]
    if not name:
        fields += (heading("Rotate people"), *_layer_fields(draft, {}), heading("Or use a calendar or PagerDuty"))
    if not name or "ical" in schedule:
        fields.append(FormField(name="ical", label="New calendar URL" if name else "Calendar URL", example="https://"))
    if not name or "pagerduty" in schedule:
        fields.append(FormField(name="pagerduty", label="PagerDuty schedule ID", value=schedule.get("pagerduty", "")))

    def apply(answers: Answers) -> None:
        answers.copy_to(schedule, time_zone=str, ical=str, pagerduty=str)
        schedule["warn_of_gaps"] = not answers["gaps"]
        if not name and sum(bool(answers[key]) for key in ("people", "ical", "pagerduty")) != 1:
            raise RoutingError("enter either people, a calendar URL or a PagerDuty schedule ID")
        if answers["people"]:
            schedule["layers"] = [_layer({}, answers)]
        draft.section("schedules")[name or draft.new_name(answers["name"])] = schedule

    return Form(f"Edit {name}" if name else "Add a schedule", fields, apply, is_removable=bool(name))


def layer_form(draft: Draft, subject: str) -> Form:
    """Return the form for a layer. `subject` is the layer's number, or 0 for a new one, a space and the schedule."""
    place, name, layers = _place(draft, subject)
    layer: Document = layers[place - 1] if place else {}

    def apply(answers: Answers) -> None:
        if place and "people" in answers.changed and answers.changed.isdisjoint(("start", "rotation", "every")):
            draft.set_turns(draft.section("schedules")[name], place - 1, _turns(answers["people"]))
        _layer(layer, answers)
        layers.extend(() if place else (layer,))

    title = f"Edit layer {place} of {name}" if place else f"Add a layer to {name}"
    return Form(title, _layer_fields(draft, layer), apply, is_removable=bool(place) and len(layers) > 1)


def removal_of_schedule(draft: Draft, name: str) -> Form:
    """Return the change that removes a schedule and its backup, also from routes."""

    def apply(_: Answers) -> None:
        backups = [key for key, each in draft.section("schedules").items() if each.get("backup_of") == name]
        for each in (name, *backups):
            draft.remove("schedules", each)

    return Form(f"Remove {name}", [], apply)


def removal_of_layer(draft: Draft, subject: str) -> Form:
    place, name, layers = _place(draft, subject)
    return Form(f"Remove layer {place} of {name}", [], lambda _: layers.__delitem__(place - 1))


def _place(draft: Draft, subject: str) -> tuple[int, str, list[Document]]:
    place, _, name = subject.partition(" ")
    return int(place), name, draft.section("schedules")[name]["layers"]


def _layer_fields(draft: Draft, layer: Document) -> list[FormField]:
    turns = ", ".join(turn if isinstance(turn, str) else " + ".join(turn) for turn in layer.get("people", ()))
    start = layer.get("start", f"{draft.now - timedelta(days=1):%F}")  # yesterday, so that somebody is on call now
    example, hours = ", ".join(list(draft.section("people"))[:_PEOPLE_IN_EXAMPLE]), "; ".join(layer.get("hours", ()))
    label = "People in order, separated by commas (ana + ben means both are on call)"
    return [
        FormField(name="people", label=label, value=turns, example=example, wide=True),
        select("rotation", "Rotation", layer.get("rotation", "weekly"), (("weekly", "Weekly"), ("daily", "Daily"))),
        FormField(name="every", label="Weeks or days per turn", kind="number", value=str(layer.get("every", 1))),
        FormField(name="start", label="First day", kind="date", value=start),
        FormField(name="handover", label="Handover time", kind="time", value=layer.get("handover", "09:00")),
        FormField(name="end", label="End date (optional)", kind="date", value=layer.get("end", "")),
        FormField(name="hours", label="Only these hours (optional)", value=hours, example=HOURS_EXAMPLE),
    ]


def _turns(written: str) -> list[list[str]]:
    return [listed(turn, "+") for turn in listed(written)]


def _layer(layer: Document, answers: Answers) -> Document:
    answers.copy_to(layer, rotation=str, every=number, start=str, handover=str, end=str)
    answers.copy_to(layer, people=_turns)
    answers.copy_to(layer, hours=lambda hours: listed(hours, ";"))
    return layer
