"""Decides what the Setup page and the card say about a drill."""

from incident_commander.core.base import Value
from incident_commander.core.fixes.drill import LINK_TITLES, Drill
from incident_commander.core.texts import wording as text
from incident_commander.oncall.links import PATH

WITHOUT_LINK = "here"
"""Takes the place of the signed token in the address of a drill's card, for a reader who is signed in."""
DRILL_NEEDS = "On a host, it needs Restart to be allowed for one service."


class DrillLinkRow(Value):
    """One link of the chain."""

    name: str
    title: str
    state: str
    detail: str


class DrillView(Value):
    """The latest drill. `state` is empty if there has been none, and otherwise running, passed, failed or cancelled.

    Attributes:
        approval_path: The address of the card, while the drill waits for an answer.
    """

    state: str = ""
    headline: str = ""
    about: str = ""
    links: tuple[DrillLinkRow, ...] = ()
    approval_path: str = ""


def build_drill_view(drill: Drill | None, *, is_signed_in: bool = True) -> DrillView:
    """Return a drill's result. Its links name channels, roles and hosts, so a visitor gets only the headline."""
    if drill is None:
        return DrillView()
    if not is_signed_in:
        return DrillView(state=_find_state(drill), headline=describe_drill(drill))
    place = drill.system and f" on {drill.system}"
    limit = f"It ends at {drill.expires_at:%H:%M} UTC." if drill.phase == "waiting" else ""
    started = f"{drill.by} started it{place} at {text.format_utc_date_time(drill.started_at)} UTC."
    return DrillView(
        state=_find_state(drill),
        headline=describe_drill(drill),
        about=text.join_sentences(started, limit),
        links=tuple(
            DrillLinkRow(name=name, title=title, **drill.get_link(name).model_dump())
            for name, title in LINK_TITLES.items()
        ),
        approval_path=f"{PATH}/{drill.id}/{WITHOUT_LINK}?review=true" if drill.phase == "waiting" else "",
    )


def describe_drill(drill: Drill) -> str:
    """Say how far a drill is, or how it ended."""
    if drill.phase == "cancelled":
        return "The drill was cancelled. Nothing was changed."
    if drill.phase == "approved":
        return "The drill is checking the fix on the system. Nothing will change."
    if drill.phase == "waiting" and drill.failure:
        return "The drill has found a problem. An approver can still test the other links. Nothing will change."
    if drill.phase == "waiting":
        return "The drill is waiting for an approval. Nothing will change."
    if drill.failure:
        return f"The drill failed, because {drill.failure}. Nothing was changed."
    return text.join_sentences(
        "The drill passed. Nothing was changed.",
        "" if drill.has_tested_phone else "Approving on a phone was not tested.",
        "" if drill.get_link("permission").state == "passed" else "The system's own permission was not verified.",
    )


def _find_state(drill: Drill) -> str:
    if drill.is_running:
        return "running"
    if drill.phase == "cancelled":
        return "cancelled"
    return "passed" if drill.has_passed else "failed"
