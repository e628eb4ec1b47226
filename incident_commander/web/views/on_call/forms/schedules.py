"""The forms for schedules and for the layers of a rotation."""

from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.routing_file import RoutingError
from incident_commander.oncall.schedules.wording import NOBODY, format_turns

from .fields import (
    Form,
    FormField,
    RoutesDraft,
    SubmittedValues,
    build_heading_field,
    build_select_field,
    parse_number_field,
    split_list_field,
)

HOURS_EXAMPLE = "Mon-Fri 09:00-17:00 Europe/Berlin"
_PEOPLE_IN_EXAMPLE = 10
_ROTATIONS = (("weekly", "Weekly"), ("daily", "Daily"), ("hourly", "Hourly"))
_OVERLAPS = (("", "Replace the previous layer"), ("joins", "Be on call together with the previous layer"))
_LIMITS = {"active_from": "Applies from", "active_until": "Applies until"}
_GAPS = (("", "Warn when nobody is on call"), ("planned", "Do not warn about gaps"))


def build_schedule_form(draft: RoutesDraft, name: str) -> Form:
    """Return the form for a new schedule, or for the settings of an existing one."""
    schedule: Document = draft.section("schedules")[name] if name else {}
    zone = schedule.get("time_zone", "")
    fields = [
        *(() if name else (FormField(name="name", label="Name", required=True, wide=True),)),
        FormField(name="time_zone", label="Time zone", kind="text" if name else "zone", value=zone),
        build_select_field("gaps", "Gaps", "" if schedule.get("warn_of_gaps", True) else "planned", _GAPS),
    ]
    if not name:
        fields += (
            build_heading_field("Rotate people"),
            *_layer_fields(draft, {}),
            build_heading_field("Or use a calendar or PagerDuty"),
        )
    if not name or "ical" in schedule:
        fields.append(FormField(name="ical", label="New calendar URL" if name else "Calendar URL", example="https://"))
    if not name or "pagerduty" in schedule:
        fields.append(FormField(name="pagerduty", label="PagerDuty schedule ID", value=schedule.get("pagerduty", "")))

    def apply(answers: SubmittedValues) -> None:
        answers.copy_to(schedule, time_zone=str, ical=str, pagerduty=str)
        schedule["warn_of_gaps"] = not answers["gaps"]
        if not name and sum(bool(answers[key]) for key in ("people", "ical", "pagerduty")) != 1:
            raise RoutingError("enter either people, a calendar URL or a PagerDuty schedule ID")
        if answers["people"]:
            schedule["layers"] = [_layer({}, answers)]
        draft.section("schedules")[name or draft.new_name(answers["name"])] = schedule

    return Form(f"Edit {name}" if name else "Add a schedule", fields, apply, is_removable=bool(name))


def build_layer_form(draft: RoutesDraft, subject: str) -> Form:
    """Return the form for a layer. `subject` is the layer's number, or 0 for a new one, a space and the schedule."""
    place, name, layers = _place(draft, subject)
    layer: Document = layers[place - 1] if place else {}
    zone = ZoneInfo(layer.get("time_zone") or draft.section("schedules")[name].get("time_zone") or "UTC")
    fields = [*_layer_fields(draft, layer), *_limit_fields(layer, zone)]
    if place != 1:
        overlap = "joins" if layer.get("joins_previous") else ""
        fields.append(build_select_field("joins_previous", "Where layers overlap", overlap, _OVERLAPS, wide=True))

    def apply(answers: SubmittedValues) -> None:
        if place and "people" in answers.changed and answers.changed.isdisjoint(("start", "rotation", "every")):
            draft.set_turns(draft.section("schedules")[name], place - 1, _turns(answers["people"]))
        _layer(layer, answers)
        answers.copy_to(layer, joins_previous=bool, **dict.fromkeys(_LIMITS, lambda typed: _moment(typed, zone)))
        layers.extend(() if place else (layer,))

    title = f"Edit layer {place} of {name}" if place else f"Add a layer to {name}"
    return Form(title, fields, apply, is_removable=bool(place) and len(layers) > 1)


def build_schedule_removal_form(draft: RoutesDraft, name: str) -> Form:
    """Return the change that removes a schedule and its backup, also from routes."""

    def apply(_: SubmittedValues) -> None:
        backups = [key for key, each in draft.section("schedules").items() if each.get("backup_of") == name]
        for each in (name, *backups):
            draft.remove("schedules", each)

    return Form(f"Remove {name}", [], apply)


def build_layer_removal_form(draft: RoutesDraft, subject: str) -> Form:
    place, name, layers = _place(draft, subject)

    def apply(_: SubmittedValues) -> None:
        removed = layers.pop(place - 1)
        if place <= len(layers) and not removed.get("joins_previous"):
            layers[place - 1].pop("joins_previous", None)  # it would otherwise join a layer that it used to replace

    return Form(f"Remove layer {place} of {name}", [], apply)


def _place(draft: RoutesDraft, subject: str) -> tuple[int, str, list[Document]]:
    place, _, name = subject.partition(" ")
    return int(place), name, draft.section("schedules")[name]["layers"]


def _layer_fields(draft: RoutesDraft, layer: Document) -> list[FormField]:
    turns = format_turns([turn] if isinstance(turn, str) else turn for turn in layer.get("people", ()))
    start = layer.get("start", f"{draft.now - timedelta(days=1):%F}")  # yesterday, so that somebody is on call now
    example, hours = ", ".join(list(draft.section("people"))[:_PEOPLE_IN_EXAMPLE]), "; ".join(layer.get("hours", ()))
    label = "People in order, separated by commas (ana + ben means both are on call)"
    return [
        FormField(name="people", label=label, value=turns, example=example, wide=True),
        build_select_field("rotation", "Rotation", layer.get("rotation", "weekly"), _ROTATIONS),
        FormField(name="every", label="Weeks, days or hours per turn", kind="number", value=str(layer.get("every", 1))),
        FormField(name="start", label="First day", kind="date", value=start),
        FormField(name="handover", label="Handover time", kind="time", value=layer.get("handover", "09:00")),
        FormField(name="end", label="End date (optional)", kind="date", value=layer.get("end", "")),
        FormField(name="hours", label="Only these hours (optional)", value=hours, example=HOURS_EXAMPLE),
    ]


def _limit_fields(layer: Document, zone: ZoneInfo) -> list[FormField]:
    """Return a field for each exact start or end that the layer has, as imported layers often do."""
    times = {key: datetime.fromisoformat(layer[key]).astimezone(zone) for key in _LIMITS if key in layer}
    return [
        FormField(name=key, label=f"{_LIMITS[key]} ({zone.key})", value=f"{at:%F %H:%M}") for key, at in times.items()
    ]


def _moment(typed: str, zone: ZoneInfo) -> str:
    try:
        moment = datetime.fromisoformat(typed)
    except ValueError:
        raise RoutingError(f"{typed[:40]!r} is not a date and a time; write it as 2026-01-05 14:30") from None
    return moment.replace(tzinfo=moment.tzinfo or zone).isoformat()


def _turns(written: str) -> list[list[str]]:
    return [[] if turn == NOBODY else split_list_field(turn, "+") for turn in split_list_field(written)]


def _layer(layer: Document, answers: SubmittedValues) -> Document:
    answers.copy_to(layer, rotation=str, every=parse_number_field, start=str, handover=str, end=str)
    answers.copy_to(layer, people=_turns)
    answers.copy_to(layer, hours=lambda hours: split_list_field(hours, ";"))
    return layer
