"""The fields of the dialogs that resolve or close an incident."""

import reflex as rx

from ..components.icons import icon
from ..components.operator import checkbox, option, reason
from .state import LiveState


def resolve_fields() -> tuple[rx.Component, ...]:
    """Render the form fields for resolving an incident that a person has fixed."""
    return (
        _still_firing(LiveState.about.resolve_waits),
        reason("What fixed it? (optional, for the postmortem)", required=False),
    )


def close_fields() -> tuple[rx.Component, ...]:
    """Render the form fields for closing an incident that needs no fix. No reason is preselected."""
    reasons = rx.el.fieldset(
        rx.el.legend("Why are you closing it?"),
        option(
            "closure", "false_alarm", "False alarm", rx.el.small("Nothing was wrong. It does not count as an outage.")
        ),
        option("closure", "duplicate", "Duplicate", rx.el.small("Another incident covers the same problem.")),
        option("closure", "", "Another reason", rx.el.small("Describe it below.")),
        class_name="options",
    )
    return _still_firing(LiveState.about.close_waits), reasons, reason("Details", required=False)


def _still_firing(waits: str) -> rx.Component:
    count = LiveState.about.firing
    one = count == 1
    warning = rx.el.p(
        rx.el.strong(rx.cond(one, "1 alert is still firing.", f"{count} alerts are still firing.")),
        rx.cond(
            one,
            f" It will be silenced for {waits}. The incident reopens if the alert gets worse or is still firing "
            "after that.",
            f" They will be silenced for {waits}. The incident reopens if an alert gets worse or is still firing "
            "after that.",
        ),
    )
    ended = checkbox(
        "Mark the alerts as resolved (if your monitoring will not resolve them)", name="alerts_ended", wide=True
    )
    return rx.cond(
        count > 0,
        rx.fragment(rx.el.div(icon("triangle-alert"), warning, class_name="callout wide", data_tone="warn"), ended),
    )
