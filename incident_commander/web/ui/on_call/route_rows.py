"""Converts routes and their escalation steps to the text that the page shows."""

from incident_commander.core.base import Value
from incident_commander.core.texts import wording as text
from incident_commander.oncall.routes.preview import EscalationPreview, EscalationStepPreview, describe_paging_again
from incident_commander.oncall.schedules.wording import format_people

MAX_OPEN_CHARACTERS = 45
"""The length up to which the conditions of a named route are not folded away. It is one line on a phone."""


class RouteStepRow(Value):
    """One step of a route: who is paged now, and when."""

    who: str
    when: str


class RouteRow(Value):
    """A route.

    Attributes:
        title: The route's name, or else its conditions.
        conditions: The conditions of a route that has a name.
        is_folded: Whether `conditions` is so long that it is shown only on request.
        ending: What happens after the last step.
    """

    number: str
    title: str
    conditions: str
    is_folded: bool
    steps: list[RouteStepRow]
    ending: str


def build_route_row(route: EscalationPreview) -> RouteRow:
    if route.waits:
        ending = "These alerts wait until these hours end. If they still fire then, they take the next matching route."
    elif not route.steps:
        ending = "These alerts are muted, so nobody is paged."
    elif route.rounds is None:
        ending = "The steps repeat until somebody acknowledges."
    else:
        ending = f"The steps are repeated {text.format_count(route.rounds - 1, 'time')}." if route.rounds > 1 else ""
    if route.steps and route.page_again_after_minutes:
        ending = f"{ending} {describe_paging_again(route.page_again_after_minutes)}".strip()
    conditions = route.conditions or ("All alerts" if route.number == 1 else "All other alerts")
    return RouteRow(
        number=str(route.number),
        title=route.name or conditions,
        conditions=conditions if route.name else "",
        is_folded=bool(route.name) and len(conditions) > MAX_OPEN_CHARACTERS,
        steps=[*map(_step, route.steps)],
        ending=ending,
    )


def _step(step: EscalationStepPreview) -> RouteStepRow:
    names = format_people(step.names)
    if not step.paged:
        return RouteStepRow(who=names, when="Skipped: nobody new to page right now")
    when = f"After {text.format_duration(step.after_minutes * 60)}" if step.after_minutes else "At once"
    if step.waits_for:
        when = f"{when} or later" if step.after_minutes else "Later"
        when += f": waits for {step.waits_for}"
    if step.takes_turns:
        when += ", one person in turn"
    if step.rules:
        when += f", by {step.rules} rules"
    return RouteStepRow(
        who=names if step.paged == step.names else f"{format_people(step.paged)} (for {names})", when=when
    )
