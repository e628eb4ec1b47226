"""The form for a team without routes: who is on call, who may approve, how they rotate, and who is the backup."""

from datetime import timedelta
from zoneinfo import ZoneInfo

from pydantic import TypeAdapter

from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.routing_file import RoutingError
from incident_commander.oncall.schedules.model import Zone

from .contacts import (
    ORDER_CHOICES,
    ORDER_LABEL,
    USUAL_ORDER,
    build_email_field,
    build_new_contacts,
    build_phone_field,
    parse_entered_addresses,
)
from .fields import URL_EXAMPLE, Form, FormField, RoutesDraft, SubmittedValues, build_heading_field, build_select_field

_ROWS = (1, 2, 3)
_HANDOVER_HOUR = 9
_ROTATIONS = (("weekly", "Mondays, 09:00"), ("daily", "Daily, 09:00"))
_WARNINGS = (("wait", "Wait for working hours (Mon-Fri, 09:00-17:00)"), ("page", "Page at any time"))
_OUTSIDE_WORKING_HOURS = ("Mon-Thu 17:00-09:00", "Fri 17:00-Mon 09:00")
START_FIELDS = [
    build_heading_field("Who is on call?"),
    *(
        field
        for row in _ROWS
        for field in (
            FormField(name=f"name-{row}", label=f"Person {row}", example="Name", required=row == 1),
            build_phone_field(f"phone-{row}", f"Phone number {row}"),
            build_email_field(f"email-{row}", f"Email address {row}"),
            FormField(name=f"url-{row}", label=f"Channel URL {row} (optional)", example=URL_EXAMPLE),
        )
    ),
    build_heading_field("When are they paged?"),
    build_select_field("order", ORDER_LABEL, USUAL_ORDER, ORDER_CHOICES, wide=True),
    build_select_field("rotation", "Handover", "weekly", _ROTATIONS),
    FormField(name="zone", label="Time zone", kind="zone", required=True),
    build_select_field("warnings", "Warnings (medium severity)", "wait", _WARNINGS, wide=True),
    build_heading_field("Who is the backup?"),
    FormField(name="name-backup", label="Backup (default: next person in the rotation)", example="Name"),
    build_phone_field("phone-backup", "Backup's phone number"),
    build_email_field("email-backup", "Backup's email address"),
    FormField(name="url-backup", label="Backup's URL (if not listed above)", example=URL_EXAMPLE),
    build_heading_field("Who may sign in and approve fixes?"),
    FormField(
        name="invite", label="Invite each person to an account, so that they can sign in", kind="checkbox", value="on"
    ),
    *(
        FormField(name=f"approves-{row}", label=f"If invited, person {row} may approve", kind="checkbox", value="on")
        for row in _ROWS
    ),
    FormField(name="approves-backup", label="If invited, the backup may approve", kind="checkbox", value="on"),
]
FIRST_PERSON_FIELDS = 5
"""The number of fields up to and including the first person's. All later ones are optional or have a default."""


def build_start_fields(admin: str) -> list[FormField]:
    """Return the fields of the form, in which the admin who fills it in is the first person."""
    return [field.updated({"value": admin}) if field.name == "name-1" else field for field in START_FIELDS]


def build_starter_form(draft: RoutesDraft, _: str) -> Form:
    """Return the form that creates the people, a rotation and a route that escalates to a backup."""

    def apply(answers: SubmittedValues) -> None:
        if draft.routes.get("routes"):
            raise RoutingError("on-call is already set up; reload the page")
        people = [_add_person(draft, answers, row) for row in _ROWS if _is_filled(answers, row)]
        zone = ZoneInfo(TypeAdapter(Zone).validate_python(answers["zone"]))
        day = (draft.now.astimezone(zone) - timedelta(hours=_HANDOVER_HOUR)).date()
        start = day - timedelta(days=day.weekday() if answers["rotation"] == "weekly" else 0)
        layer = {"people": people, "rotation": answers["rotation"], "start": start.isoformat()}
        draft.section("schedules")["primary"] = {"time_zone": zone.key, "layers": [layer]}
        waiting = [] if answers["warnings"] == "page" else [_waiting_route(zone)]
        draft.routes["routes"] = [*waiting, {"notify": "primary", "then": _add_backup(draft, answers, people)}]

    return Form("Set up who is on call", START_FIELDS, apply)


def _is_filled(answers: SubmittedValues, row: int | str) -> bool:
    return any(answers[f"{key}-{row}"] for key in ("name", "phone", "email", "url"))


def _add_person(draft: RoutesDraft, answers: SubmittedValues, row: int | str) -> str:
    name, url = draft.new_name(answers[f"name-{row}"]), answers[f"url-{row}"]
    addresses = parse_entered_addresses(name, answers[f"phone-{row}"], answers[f"email-{row}"])
    account = draft.account_for(name, may_approve=bool(answers[f"approves-{row}"])) if answers["invite"] else ""
    # An existing account can have channels of its own. If it has none, the preview says so.
    if not addresses and not url and (not account or account in draft.invited):
        raise RoutingError(
            f"enter a phone number, an email address or a channel URL for {name}, so that they can be paged"
        )
    draft.section("people")[name] = build_new_contacts(addresses, url, answers["order"]) | {"account": account}
    return name


def _add_backup(draft: RoutesDraft, answers: SubmittedValues, people: list[str]) -> list[str]:
    """Return the later steps. A backup who is in the rotation is followed by the next person, for their own turns."""
    named = [name for name in people if name.casefold() == answers["name-backup"].casefold()]
    if not named and _is_filled(answers, "backup"):
        return [_add_person(draft, answers, "backup")]
    if len(people) < 2:
        return []
    draft.section("schedules")["secondary"] = {"backup_of": "primary"}
    return [*named, "secondary"]


def _waiting_route(zone: ZoneInfo) -> Document:
    """Return a route that holds warnings outside working hours. They take the next route when its hours end."""
    return {"severities": ["medium"], "hours": [f"{each} {zone.key}" for each in _OUTSIDE_WORKING_HOURS], "notify": []}
