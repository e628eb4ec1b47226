"""The form for a team without routes: who is on call, how often they rotate, and who is the backup."""

from datetime import timedelta
from zoneinfo import ZoneInfo

from pydantic import TypeAdapter

from ....paging.routes.documents import Document
from ....paging.routes.routing_file import RoutingError
from ....paging.schedules.model import Zone
from .fields import URL_EXAMPLE, Answers, Draft, Form, FormField, heading, select

_ROWS = (1, 2, 3)
_HANDOVER_HOUR = 9
_ROTATIONS = (("weekly", "Mondays, 09:00"), ("daily", "Daily, 09:00"))
START_FIELDS = [
    heading("Who is on call?"),
    *(
        field
        for row in _ROWS
        for field in (
            FormField(name=f"name-{row}", label=f"Person {row}", example="Name", required=row == 1),
            FormField(name=f"url-{row}", label=f"Channel URL {row}", example=URL_EXAMPLE, required=row == 1),
        )
    ),
    FormField(name="invite", label="Invite each person to an account, so that they can sign in", kind="checkbox"),
    heading("How often do they rotate?"),
    select("rotation", "Handover", "weekly", _ROTATIONS),
    FormField(name="zone", label="Time zone", kind="zone", required=True),
    heading("Who is the backup?"),
    FormField(name="name-backup", label="Backup (default: next person in the rotation)", example="Name"),
    FormField(name="url-backup", label="Backup's URL (if not listed above)", example=URL_EXAMPLE),
]


def start_form(draft: Draft, _: str) -> Form:
    """Return the form that creates the people, a rotation and a route that escalates to a backup."""

    def add_person(answers: Answers, row: int | str) -> str:
        name, url = draft.new_name(answers[f"name-{row}"]), answers[f"url-{row}"]
        if not url:
            raise RoutingError(f"enter a channel URL for {name}, so that they can be paged")
        draft.section("people")[name] = {"notify": url, "account": draft.account_for(name) if answers["invite"] else ""}
        return name

    def apply(answers: Answers) -> None:
        if draft.routes.get("routes"):
            raise RoutingError("on-call is already set up; reload the page")
        people = [add_person(answers, row) for row in _ROWS if answers[f"name-{row}"] or answers[f"url-{row}"]]
        zone = ZoneInfo(TypeAdapter(Zone).validate_python(answers["zone"]))
        day = (draft.now.astimezone(zone) - timedelta(hours=_HANDOVER_HOUR)).date()
        start = day - timedelta(days=day.weekday() if answers["rotation"] == "weekly" else 0)

        def schedule(turns: list[str]) -> Document:
            layer = {"people": turns, "rotation": answers["rotation"], "start": start.isoformat()}
            return {"time_zone": zone.key, "layers": [layer]}

        draft.section("schedules")["primary"] = schedule(people)
        backup = [name for name in people if name.casefold() == answers["name-backup"].casefold()]
        if not backup and (answers["name-backup"] or answers["url-backup"]):
            backup = [add_person(answers, "backup")]
        elif not backup and len(people) > 1:
            draft.section("schedules")["secondary"], backup = schedule([*people[1:], people[0]]), ["secondary"]
        draft.routes["routes"] = [{"notify": "primary", "then": backup}]

    return Form("Set up who is on call", START_FIELDS, apply)
