"""Reads how far each fix of an incident is on its way into the team's code.

The event `action_item.followed` has the `id` and the `service` of a follow-up, and what changed in its `FollowedFix`.
"""

from typing import Literal

from ..base import JsonObject, Value
from ..event import Event
from ..record import IncidentRecord
from ..texts.wording import join_sentences
from .lasting import Standing

CodeState = Literal["live_only", "proposed", "in_code", "overwritten"]
CODE_STATE_LABELS: dict[CodeState, str] = {
    "live_only": "Live only",
    "proposed": "Proposed",
    "in_code": "In the code",
    "overwritten": "Overwritten",
}
OVERWRITTEN_ADVICE = "The fix was overwritten. Make the change in the code, as its follow-up describes, and deploy it."
_ADVICE: dict[CodeState, str] = {
    "live_only": "The fix is in place, but a deployment can undo it until the code has it.",
    "proposed": "A change to the code has been proposed, but is not confirmed yet.",
    "in_code": "A person has confirmed that the code has the fix.",
    "overwritten": "The fix is no longer in place.",
}


class FollowedFix(Value):
    """A verified fix that a tool would undo, as it was last read.

    Attributes:
        task: The text of its follow-up.
        state: The state that is shown. It depends on `standing`, and on what people have done with the follow-up.
        standing, evidence: What the resource shows, and the sentences that say so.
        problem: Why the resource is not being read, if that is so.
        brief: What to change in the code. It is empty for visitors, and for roles that do not cover the service.
        repositories: The repositories on GitHub in which the change may be needed, as `owner/name`.
        change_url: The pull request or commit that a person has linked.
    """

    service: str
    task: str = ""
    state: CodeState = "live_only"
    standing: Standing = "live_only"
    evidence: str = ""
    problem: str = ""
    brief: str = ""
    repositories: tuple[str, ...] = ()
    change_url: str = ""

    def with_state(self, *, is_done: bool, has_issue: bool) -> FollowedFix:
        """Return the fix with its state, and without evidence that a person has overruled."""
        state: CodeState = "live_only"
        if is_done:
            state = "in_code"
        elif self.standing == "overwritten":
            state = "overwritten"
        elif has_issue or self.change_url or self.standing == "replaced":
            state = "proposed"
        is_overruled = is_done != (self.standing == "in_code")
        return self.updated({"state": state, "evidence": "" if is_overruled else self.evidence})

    @property
    def summary(self) -> str:
        """The state in whole sentences."""
        has_news = self.standing != "live_only" and self.evidence
        return join_sentences("" if has_news else _ADVICE[self.state], self.evidence, self.problem)


def list_followed_fixes(record: IncidentRecord) -> dict[str, FollowedFix]:
    """Return an incident's followed fixes by the ID of their follow-ups. `with_state` has not been applied to them."""
    fields: dict[str, JsonObject] = {}
    for event in record.of_kind("action_item.followed"):
        changed = dict(event.payload)
        fields.setdefault(str(changed.pop("id")), {}).update(changed)
    return {item_id: FollowedFix.model_validate(known) for item_id, known in fields.items()}


def advise_on_followed_fixes(record: IncidentRecord) -> str | None:
    """Return what is left to do about an incident's followed fixes, which may be nothing, or None if it has none."""
    if not (fixes := list_followed_fixes(record).values()):
        return None
    states = {event.payload["text"]: event.payload["state"] for event in record.of_kind("action_item.set")}
    standings = {fix.standing for fix in fixes if states.get(fix.task) == "open"}
    if "overwritten" in standings:
        return OVERWRITTEN_ADVICE
    if standings == {"replaced"}:
        return "A deployment has replaced the fix. Check that it does not have the fault."
    return "Make the fix in the code before the next deployment. Its follow-up says how." if standings else ""


def hide_brief(event: Event) -> Event:
    """Return an event without its brief, which can quote configuration files."""
    has_brief = event.kind == "action_item.followed" and "brief" in event.payload
    return event.updated({"payload": {**event.payload, "brief": ""}}) if has_brief else event
