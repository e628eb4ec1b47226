"""The step Fixes: what may be fixed, and the drill with which Setup ends."""

import reflex as rx

from ..components.operator import render_text_field
from ..components.panels import render_expandable
from ..settings.allowed_fixes import render_allowed_fixes
from .drill import render_drill
from .parts import IS_ADMIN, render_setup_step, render_step_result, render_step_test_form


def render_fixes_step() -> rx.Component:
    """Render the table of allowed fixes, the test of the policy, and the drill."""
    service = render_text_field("Service", "service", wide=False, required=True, max_length=200, placeholder="checkout")
    policy_test = render_expandable(
        "See what the policy decides for a service",
        render_step_test_form("actions", "Test the policy", service),
        render_step_result("actions"),
    )
    return render_setup_step(
        "fixes",
        "Every fix is off until you allow it. Set one to Ask me, and then run the drill.",
        rx.el.div(render_allowed_fixes(), id="actions"),
        render_drill(),
        rx.cond(IS_ADMIN, policy_test),
    )
