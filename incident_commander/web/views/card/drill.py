"""Renders the cards of a drill. They have the buttons and the script of an incident's cards."""

from html import escape

from incident_commander.core.fixes.drill import Drill
from incident_commander.core.fixes.plan import Plan

from ..setup.drill import describe_drill
from .choices import REVIEW_FIX, AcknowledgementOffer, CardChoice
from .html import render_card_document, render_card_warnings, render_offer_page
from .review import render_answer_button, render_request

_TITLE = "Drill: nothing will change"


def render_drill_card(drill: Drill, onward: CardChoice, refusal: str, *, has_link: bool) -> str:
    """Return the card that the link in a drill's page opens."""
    content = _heading(drill) + _fix(drill) + render_card_warnings(refusal)
    if drill.is_acknowledged:
        offer = AcknowledgementOffer("You have acknowledged this drill.", (onward,), is_done=True)
    elif has_link:
        offer = AcknowledgementOffer("", (CardChoice(f"Acknowledge as {drill.person}", "?", "post"), onward))
    else:
        offer = AcknowledgementOffer("", (onward,))
    return render_offer_page(_TITLE, content, offer.lead_with(REVIEW_FIX))


def render_drill_approval(drill: Drill, plan: Plan, approver: str, result: CardChoice) -> str:
    """Return the card on which a signed-in approver answers."""
    data = {"incident": drill.id, "plan": plan.digest}
    approval = data | {"approved": f"{approver} approved this drill. The fix is only checked, and nothing changes."}
    denial = data | {"answer": "denied", "reason": "Drill", "approved": f"{approver} denied this drill's fix."}
    buttons = (
        render_answer_button(f"Approve as {approver}", approval, is_primary=True),
        render_answer_button("Deny the fix", denial, is_primary=False),
    )
    return render_card_document(_TITLE, _heading(drill) + render_request(_fix(drill), buttons, result))


def render_drill_outcome(drill: Drill | None, result: CardChoice) -> str:
    """Return the card of a drill that needs no answer. `drill` is None if a later one has replaced it."""
    state = describe_drill(drill) if drill else "This drill has ended. Nothing was changed."
    is_good = drill is not None and drill.phase != "cancelled" and drill.failed_link is None
    return render_offer_page("Drill", "<h1>Drill</h1>", AcknowledgementOffer(state, (result,), is_done=is_good))


def _heading(drill: Drill) -> str:
    label = f'<p class="soft"><span class="severity">Drill</span> started by {escape(drill.by)}</p>'
    return f"{label}<h1>Approve a test fix</h1>"


def _fix(drill: Drill) -> str:
    return (
        f'<section class="step option"><h2>Fix</h2><p class="cause">{escape(drill.description)}</p>'
        "<p>This is a drill. After you approve, the system is only asked whether it would allow this fix. "
        "<strong>Nothing will change.</strong></p></section>"
    )
