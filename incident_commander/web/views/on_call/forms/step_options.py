"""The form for the options of a route's steps, which is separate so that the route's own form stays short."""

from pydantic import ValidationError

from incident_commander.core.files.toml import explain_validation_error
from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.routing_file import RoutingError
from incident_commander.oncall.routes.step_options import StepOptions

from .fields import (
    Form,
    FormField,
    RoutesDraft,
    SubmittedValues,
    build_heading_field,
    build_select_field,
    list_steps,
    parse_number_field,
    set_steps,
    split_list_field,
)
from .schedules import HOURS_EXAMPLE

_LABELS = {
    "wait_minutes": "Wait first (minutes)",
    "wait_for_hours": "Wait for these hours",
    "min_alerts": "Wait for this many alerts",
    "min_alerts_within_minutes": "Count alerts within (minutes)",
}
_RULES = {"": "By severity", "urgent": "Urgent", "ordinary": "Ordinary"}
_ROUTE_OPTIONS = (
    ("page_any_severity", "Page at any severity", "Medium and low alerts page and escalate as critical ones do."),
    ("exact_times", "Page every step on time", "A step pages even if step 1 has already paged the same people."),
)


def build_step_options_form(draft: RoutesDraft, subject: str) -> Form:
    """Return the form for the steps of the route with a number."""
    route: Document = draft.routes["routes"][int(subject) - 1]
    written = {options["number"]: options for options in route.get("steps", ())}
    step_names = list_steps(route)
    fields = [
        _build_checkbox(key, label, route.get(key)).updated({"hint": hint}) for key, label, hint in _ROUTE_OPTIONS
    ]
    for number, names in enumerate(step_names, 1):
        fields.append(build_heading_field(f"Step {number}: {', '.join(names) or 'nobody'}"))
        others = [("", "Nobody"), *((name, name) for name in draft.names() if name not in names)]
        fields += _build_fields(number, written.get(number, {}), others)

    def apply(answers: SubmittedValues) -> None:
        for number, names in enumerate(step_names, 1):
            if added := answers[f"also-{number}"]:
                names.append(added)
        set_steps(route, step_names)
        steps = (_read_options(answers, number) for number in range(1, len(step_names) + 1))
        route["steps"] = [options for options in steps if len(options) > 1]
        route["page_any_severity"] = bool(answers["page_any_severity"])
        route["exact_times"] = bool(answers["exact_times"])

    return Form(f"Step options of route {subject}", fields, apply)


def _build_fields(number: int, options: Document, others: list[tuple[str, str]]) -> list[FormField]:
    def build_number(key: str, default: str) -> FormField:
        value = str(options.get(key, ""))
        return FormField(name=f"{key}-{number}", label=_LABELS[key], kind="number", value=value, example=default)

    hours = "; ".join(options.get("wait_for_hours", ()))
    return [
        build_number("wait_minutes", "No wait").updated({"wide": True}),
        build_number("min_alerts", "No minimum"),
        build_number("min_alerts_within_minutes", "Any time"),
        FormField(
            name=f"wait_for_hours-{number}",
            label=_LABELS["wait_for_hours"],
            value=hours,
            example=f"Such as {HOURS_EXAMPLE}",
            wide=True,
        ),
        build_select_field(f"rules-{number}", "Notification rules", options.get("rules", ""), _RULES.items()),
        build_select_field(f"also-{number}", "Add to this step", "", others),
        _build_checkbox(f"take_turns-{number}", "Take turns: page one person each time", options.get("take_turns")),
    ]


def _build_checkbox(name: str, label: str, is_ticked: bool | None) -> FormField:
    return FormField(name=name, label=label, kind="checkbox", value="on" if is_ticked else "")


def _read_options(answers: SubmittedValues, number: int) -> Document:
    """Return the options that were entered for a step. Raises RoutingError, which names the step and the field."""
    options: Document = {"number": number}
    for key in ("wait_minutes", "min_alerts", "min_alerts_within_minutes"):
        if written := answers[f"{key}-{number}"]:
            options[key] = parse_number_field(written)
    if hours := split_list_field(answers[f"wait_for_hours-{number}"], ";"):
        options["wait_for_hours"] = hours
    if rules := answers[f"rules-{number}"]:
        options["rules"] = rules
    if answers[f"take_turns-{number}"]:
        options["take_turns"] = True
    if "min_alerts_within_minutes" in options and options.get("min_alerts", 1) == 1:
        raise RoutingError(f"Step {number}, {_LABELS['min_alerts']}: enter at least 2, or leave the minutes empty")
    try:
        StepOptions.model_validate(options)
    except ValidationError as error:
        location, problem = explain_validation_error(error, StepOptions, options)
        raise RoutingError(f"Step {number}, {_LABELS.get(str(location[0]), location[0])}: {problem}") from None
    return options
