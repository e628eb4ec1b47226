"""Describes a form's fields, and copies the answers that differ from the values shown, so that nothing else is lost."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal

from pydantic import ValidationError

from incident_commander.core.access.overview import Person
from incident_commander.core.base import Value
from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.editor import MAX_NAME_LENGTH
from incident_commander.oncall.routes.routing_file import RoutingError
from incident_commander.oncall.schedules.model import Schedule
from incident_commander.oncall.schedules.rotation import find_start_keeping_turn

URL_EXAMPLE = "ntfys://ntfy.example.com/topic"


class FieldOption(Value):
    """One choice in a field."""

    value: str
    label: str


class FormField(Value):
    """A field and its current value. An empty `zone` field is filled with the browser's time zone.

    A checkbox is ticked if its value is `on`. A `hint` is shown below its field, which must be wide or a checkbox.
    """

    name: str
    label: str
    kind: Literal[
        "text", "tel", "email", "number", "date", "time", "zone", "select", "checkbox", "lines", "heading"
    ] = "text"
    value: str = ""
    example: str = ""
    hint: str = ""
    options: list[FieldOption] = []
    required: bool = False
    wide: bool = False


@dataclass(frozen=True, slots=True)
class SubmittedValues:
    """The submitted values of a form, and the names of the fields whose values differ from those that were shown."""

    values: Mapping[str, str]
    changed: frozenset[str]

    def __getitem__(self, name: str) -> str:
        return self.values.get(name, "")

    def copy_to(self, entry: Document, **readers: Callable[[str], object]) -> None:
        """Set each of these keys that was changed, or that the entry lacks. An empty answer removes the key."""
        for key, read in readers.items():
            if key in self.changed or key not in entry:
                entry.pop(key, None)
                if self[key]:
                    entry[key] = read(self[key])


@dataclass(slots=True)
class RoutesDraft:
    """A copy of the routes that a form changes.

    Attributes:
        invited: The names of the accounts to create when the change is saved.
        approvers: Those of them that get the approver role. The others become responders.
    """

    routes: Document
    accounts: list[Person]
    now: datetime
    invited: list[str] = field(default_factory=list)
    approvers: set[str] = field(default_factory=set)

    def section(self, key: str) -> Document:
        """Return the people, the teams, the channels or the schedules."""
        section: Document = self.routes.setdefault(key, {})
        return section

    def names(self) -> list[str]:
        """Return the names that a route can notify."""
        return [name for key in ("schedules", "teams", "people", "channels") for name in self.section(key)]

    def new_name(self, name: str) -> str:
        """Return the name for a new person, team, channel or schedule. Raises RoutingError if it cannot be used."""
        if not 1 <= len(name) <= MAX_NAME_LENGTH or set(name) & set(",+/"):
            rule = f"1 to {MAX_NAME_LENGTH} characters, and no comma, plus sign or slash"
            raise RoutingError(f"the name {name[:MAX_NAME_LENGTH]!r} is not valid; a name must have {rule}")
        if name.casefold() in map(str.casefold, self.names()):
            raise RoutingError(f"the name {name} is already in use; choose another one")
        return name

    def account_for(self, name: str, *, may_approve: bool) -> str:
        """Return the account with a person's name. If there is none, it is created when the change is saved."""
        known = next((each for each in self.accounts if each.name.casefold() == name.casefold()), None)
        if known is None:
            self.invited.append(name)
            self.approvers |= {name} if may_approve else set()
        elif known.status == "revoked":
            raise RoutingError(f"the access of {known.name} was revoked; invite them again on the Account page")
        return known.name if known else name

    def set_turns(self, schedule: Document, number: int, turns: list[list[str]]) -> None:
        """Replace the people of the layer with this index. If somebody joins or leaves, the current turn goes on."""
        layer, before = schedule["layers"][number], Schedule.model_validate(schedule)
        layer["people"] = turns
        try:
            after = Schedule.model_validate(schedule)
        except ValidationError:  # the preview reports it, with its place in the routes
            return
        old, new = before.layers[number], after.layers[number]
        if len(old.people) != len(new.people) or set(old.everybody) != set(new.everybody):
            start = find_start_keeping_turn(before, after, number, self.now)
            layer["start"] = start.date().isoformat()
            if start.time() != new.handover:
                layer["handover"] = f"{start:%H:%M}"

    def remove(self, key: str, name: str) -> None:
        """Remove an entry, and take it out of all teams and routes. A team that has no member left is removed too."""
        del self.section(key)[name]
        for route in self.routes["routes"]:
            replace_in_steps(route, name)
        teams = self.section("teams")
        for team in teams.values():
            team["members"] = [each for each in team["members"] if each != name]
        while emptied := next((title for title, team in teams.items() if not team["members"]), None):
            self.remove("teams", emptied)


@dataclass(frozen=True, slots=True)
class Form:
    """A form. `apply` changes the draft that the form was made from. A form without fields only needs a review."""

    title: str
    fields: list[FormField]
    apply: Callable[[SubmittedValues], None]
    is_removable: bool = False

    def submit(self, sent: Mapping[str, str]) -> None:
        """Apply the submitted values to the draft."""
        values = {each.name: sent.get(each.name, "").strip() for each in self.fields}
        self.apply(
            SubmittedValues(values, frozenset(each.name for each in self.fields if values[each.name] != each.value))
        )


def build_removal_form(section: str, draft: RoutesDraft, name: str) -> Form:
    """Return the change that removes a team or a shared channel, also from routes. A team's members remain."""
    return Form(f"Remove {name}", [], lambda _: draft.remove(section, name))


def build_select_field(
    name: str, label: str, value: str, options: Iterable[tuple[str, str]], *, wide: bool = False
) -> FormField:
    """Return a field with choices, each a pair of a value and its label."""
    choices = [FieldOption(value=key, label=text) for key, text in options]
    return FormField(name=name, label=label, kind="select", value=value, options=choices, wide=wide)


def build_heading_field(text: str) -> FormField:
    """Return a heading for the fields that follow it."""
    return FormField(name=text, label=text, kind="heading")


def split_list_field(written: str, separator: str = ",") -> list[str]:
    """Return the items of a list that was typed into one field."""
    return [each.strip() for each in written.split(separator) if each.strip()]


def parse_number_field(written: str) -> float:
    """Return a typed number, as an integer if it is whole."""
    try:
        value = float(written)
    except ValueError:
        raise RoutingError(f"{written[:20]!r} is not a number") from None
    return int(value) if value.is_integer() else value


def replace_in_steps(route: Document, old: str, *new: str) -> None:
    """Replace a name in all steps of a route. Without a new name, it is removed."""
    steps = list_steps(route)
    for names in steps:
        for place in reversed(range(len(names))):
            if names[place] == old:
                names[place : place + 1] = new
    set_steps(route, steps)


def list_steps(route: Document) -> list[list[str]]:
    """Return the names in each of a route's steps."""
    later = ([step] if isinstance(step, str) else step for step in route.get("then", ()))
    return [list(names) for names in (route.get("notify", ()), *later)]


def set_steps(route: Document, steps: list[list[str]]) -> None:
    """Set a route's steps. If the first step has become empty, the second one takes its place.

    A step without names is left out, together with its own wait and options if it has any.
    """
    kept = [place for place, step in enumerate(steps) if step]
    if not kept or not (steps[0] or route.get("notify", True)):
        kept.insert(0, 0)
    first, *later = (steps[place] for place in kept)
    route.update(notify=first, then=[names if len(names) > 1 else names[0] for names in later])
    if "steps" in route:
        numbers = {place + 1: number for number, place in enumerate(kept, 1)}
        remaining = (options for options in route["steps"] if options["number"] in numbers)
        route["steps"] = [{**options, "number": numbers[options["number"]]} for options in remaining]
    if isinstance(waits := route.get("take_within_minutes"), list):
        waits = [waits[place] for place in kept]
        route["take_within_minutes"] = waits if len(set(waits)) > 1 else waits[0]
