"""The forms for a route's conditions and steps, and for importing a routes file."""

from pydantic import ValidationError

from incident_commander.core.files.toml import explain_validation_error
from incident_commander.oncall.routes.documents import Document, redact_urls
from incident_commander.oncall.routes.editor import parse_routes_toml
from incident_commander.oncall.routes.route import DEFAULT_WAIT_MINUTES, MAX_WAIT_MINUTES, MIN_WAIT_MINUTES, Route
from incident_commander.oncall.routes.routing_file import RoutingError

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

_REPEATS = {"": "Default", "true": "Until somebody acknowledges", "0": "Never", "1": "Once", "2": "Twice"}


def build_route_form(draft: RoutesDraft, subject: str) -> Form:
    """Return the form for the route with a number. A new route goes before the last one, which has no conditions."""
    routes = draft.routes["routes"]
    route: Document = routes[int(subject) - 1] if subject else {}
    is_last = subject == str(len(routes))
    names = [("", "Nobody"), *((name, name) for name in draft.names())]
    first = [
        build_select_field(f"notify-{place}", "Also in step 1" if place else "Step 1", name, names)
        for place, name in enumerate((*(route.get("notify") or ("",)), ""))
    ]
    later = [_step_fields(number, step, names) for number, step in enumerate((*list_steps(route)[1:], [""], [""]), 2)]
    wait, *later_waits = _wait_fields(route, len(later))
    fields = [
        FormField(name="name", label="Name (optional)", value=route.get("name", ""), example="Payments", wide=True),
        *(() if is_last else _conditions(route, subject or str(len(routes)), len(routes) - bool(subject))),
        build_heading_field("Who is paged?"),
        *first,
        wait.updated({"wide": len(first) % 2 == 0}),  # so that each later step shares a row with its wait
        *(field for step, after in zip(later, later_waits, strict=True) for field in (*step, after)),
        _repeat_field(route),
        FormField(
            name="page_again_after_minutes",
            label="Acknowledgements expire after (minutes)",
            kind="number",
            value=str(route.get("page_again_after_minutes", "")),
            example="Never",
        ),
        FormField(
            name="page_risks_outside",
            label="Working hours (optional). A predicted outage pages if it is due before the next working day.",
            value="; ".join(route.get("page_risks_outside", ())),
            example=HOURS_EXAMPLE,
            wide=True,
        ),
    ]

    def apply(answers: SubmittedValues) -> None:
        answers.copy_to(route, name=str, services=split_list_field, environments=split_list_field, matchers=str)
        answers.copy_to(
            route,
            severities=lambda written: split_list_field(written.lower()),
            hours=lambda h: split_list_field(h, ";"),
        )
        answers.copy_to(route, repeat=lambda times: times == "true" or parse_number_field(times))
        answers.copy_to(route, page_again_after_minutes=parse_number_field)
        answers.copy_to(route, page_risks_outside=lambda hours: split_list_field(hours, ";"))
        route["take_within_minutes"] = _waits(answers, wait, later_waits)
        set_steps(route, [_read_names(answers, step) for step in (first, *later)])
        _check(route, fields)
        if not is_last:
            if subject:
                del routes[int(subject) - 1]
            routes.insert(int(parse_number_field(answers["position"])) - 1, route)

    title = f"Edit route {subject}" if subject else "Add a route"
    return Form(title, fields, apply, is_removable=bool(subject) and not is_last)


def build_route_removal_form(draft: RoutesDraft, subject: str) -> Form:
    return Form(f"Remove route {subject}", [], lambda _: draft.routes["routes"].pop(int(subject) - 1))


def build_import_form(draft: RoutesDraft, _: str) -> Form:
    """Return the form that replaces all people, schedules and routes with those of a routes file."""

    def apply(answers: SubmittedValues) -> None:
        draft.routes = parse_routes_toml(answers["toml"])

    label = "Paste a routes file. It replaces all people, schedules and routes."
    return Form("Import a routes file", [FormField(name="toml", label=label, kind="lines", required=True)], apply)


def build_keep_routes_form(_draft: RoutesDraft, _subject: str) -> Form:
    """Return the change that saves the routes as they are, which ends the warning that they may be out of date."""
    return Form("Keep these routes", [], lambda _: None)


def _step_fields(number: int, step: list[str], choices: list[tuple[str, str]]) -> list[FormField]:
    """Return a field for each name in a later step. More names are added in the step options."""
    fields = [build_select_field(f"then-{number}", f"Step {number}", step[0], choices, wide=len(step) % 2 == 0)]
    for place, name in enumerate(step[1:], 1):
        fields.append(build_select_field(f"then-{number}-{place}", f"Also in step {number}", name, choices))
    return fields


def _read_names(answers: SubmittedValues, fields: list[FormField]) -> list[str]:
    return [answers[field.name] for field in fields if answers[field.name]]


def _repeat_field(route: Document) -> FormField:
    """Return the choice of repeats, which includes the route's own number if that is not a usual one."""
    if "repeat" not in route:
        chosen = ""
    elif route["repeat"] is True:
        chosen = "true"
    else:
        chosen = str(int(route["repeat"]))
    return build_select_field("repeat", "Repeat the steps", chosen, ({chosen: f"{chosen} times"} | _REPEATS).items())


def _wait_fields(route: Document, later_steps: int) -> list[FormField]:
    """Return the field for the usual wait, which follows the first step, and a field for each later step's own wait."""
    minutes = route.get("take_within_minutes", DEFAULT_WAIT_MINUTES)
    usual, *others = minutes if isinstance(minutes, list) else [minutes]
    own = {step: str(wait) for step, wait in enumerate(others, 2) if wait != usual}
    return [
        FormField(name="take_within_minutes", label="Wait after step 1 (minutes)", kind="number", value=str(usual)),
        *(
            FormField(
                name=f"wait-{step}",
                label=f"Wait after step {step} (minutes)",
                example="Same as step 1",
                kind="number",
                value=own.get(step, ""),
            )
            for step in range(2, later_steps + 2)
        ),
    ]


def _waits(answers: SubmittedValues, usual: FormField, later: list[FormField]) -> list[float]:
    """Return the wait after each step. A step without its own wait has the usual one."""
    minutes = answers[usual.name] or str(DEFAULT_WAIT_MINUTES)
    return [_wait(each, answers[each.name] or minutes) for each in (usual, *later)]


def _wait(field: FormField, written: str) -> float:
    if not MIN_WAIT_MINUTES <= (minutes := parse_number_field(written)) <= MAX_WAIT_MINUTES:
        raise RoutingError(f"{field.label}: enter a number from {MIN_WAIT_MINUTES} to {MAX_WAIT_MINUTES}")
    return minutes


def _check(route: Document, fields: list[FormField]) -> None:
    """Raise RoutingError with the label of a field that is not valid. The preview reports any other mistake."""
    try:
        Route.model_validate(route)
    except ValidationError as error:
        location, problem = explain_validation_error(error, Route, route)
        if field := next((each for each in fields if each.name in location[:1]), None):
            raise RoutingError(redact_urls(f"{field.label.partition(' (')[0]}: {problem}")) from None


def _conditions(route: Document, position: str, positions: int) -> list[FormField]:
    def condition(key: str, label: str, example: str, separator: str = ", ") -> FormField:
        value = separator.join(route.get(key, ()))
        return FormField(name=key, label=label, value=value, example=example, wide=key == "matchers")

    places = ((str(place), f"Route {place}") for place in range(1, positions + 1))
    return [
        build_heading_field("Which alerts? Leave a field empty to match all alerts."),
        condition("matchers", "Label matchers", 'team="data", tier!="3"'),
        condition("services", "Services", "checkout, pay-*"),
        condition("environments", "Environments", "production"),
        condition("severities", "Severities", "critical, high"),
        condition("hours", "Hours", HOURS_EXAMPLE, "; "),
        build_select_field("position", "Position (the first matching route is used)", position, places, wide=True),
    ]
