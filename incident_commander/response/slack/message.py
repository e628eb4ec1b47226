"""Builds the Slack message for an approval request, and reads the payload of its buttons."""

import json
from typing import Literal
from urllib.parse import urlencode

from pydantic import BaseModel, Field, JsonValue, ValidationError

from ...domain.base import Digest, IncidentId, JsonObject
from ...domain.texts import wording as text
from ..pending_approval import PendingApproval

Pressed = Literal["approve", "approve_class", "deny"]

REASON = "reason"
LONGEST_NAME = 40
HEADER_CHARACTERS = 150
FIELD_CHARACTERS = 2900
"""Below Slack's limits for a header and a section."""


class NotOurs(ValueError):
    """The payload is not from a button of Incident Commander; the message says what is wrong."""


class Press(BaseModel):
    """A pressed button, with the fields that an answer needs.

    Attributes:
        by: The user's name with their Slack id: names can be changed, ids cannot.
        reason: The text of the message's reason field; may be empty.
        reply_to: The URL where Slack accepts the reply.
    """

    incident_id: IncidentId
    plan: Digest
    pressed: Pressed
    user_id: str
    by: str
    reason: str
    reply_to: str


def question(asked: PendingApproval, page: str) -> JsonObject:
    """The Slack message for an approval request, with a field for the reason and three buttons.

    Args:
        page: The URL of /ops.
    """
    facts = (
        ("What", asked.text),
        ("Why", asked.rationale),
        ("Asked because", asked.reason),
        ("Votes", asked.votes),
        ("Who may approve", ", ".join(asked.approvers)),
        ("Blast radius", asked.blast_radius),
        ("Undo", asked.undo or "Cannot be undone"),
        ("Checks", "\n".join(asked.checks)),
        ("Refused before", "\n".join(asked.denied_before)),
        ("Waits until", f"{text.date_time(asked.expires_at)} UTC"),
    )
    kind = "Practice, simulated: approval" if asked.simulated else "Approval"
    address = f"{page}?{urlencode({'incident': asked.incident_id})}"
    blocks: list[JsonValue] = [
        {"type": "header", "text": _plain(f"{kind} asked: {asked.text}"[:HEADER_CHARACTERS])},
        _section(f"<{address}|{_escaped(asked.title)}> ({_escaped(asked.severity)})"),
        *(_section(f"*{name}*\n{_escaped(told)}") for name, told in facts if told),
        {
            "type": "input",
            "block_id": REASON,
            "optional": True,
            "label": _plain("Reason (needed to deny)"),
            "element": {"type": "plain_text_input", "action_id": REASON, "max_length": 500},
        },
        {"type": "actions", "block_id": "answer", "elements": _buttons(asked)},
    ]
    return {"text": f"{kind} asked: {_escaped(asked.text)}", "blocks": blocks}


def told(outcome: str, *, replace: bool) -> JsonObject:
    """The reply after a button was pressed: replaces the message for everybody, or is shown to that person only."""
    if replace:
        return {"replace_original": True, "text": _escaped(outcome)}
    return {"replace_original": False, "response_type": "ephemeral", "text": _escaped(outcome)}


def press_of(payload: JsonValue) -> Press:
    """Read which button was pressed from a Slack payload.

    Raises:
        NotOurs: The payload is of another kind, or of a message that Incident Commander did not send.
    """
    try:
        sent = _BlockActions.model_validate(payload)
        (action,) = sent.actions
        about = _About.model_validate(json.loads(action.value))
    except (ValidationError, ValueError, RecursionError) as error:
        raise NotOurs("this is not the payload of an answer button of Incident Commander") from error
    name = "".join(filter(str.isprintable, sent.user.username or sent.user.name))[:LONGEST_NAME]
    typed = (sent.state.values.get(REASON) or {}).get(REASON) if sent.state else None
    return Press(
        incident_id=IncidentId(about.incident_id),
        plan=Digest(about.plan),
        pressed=action.action_id,
        user_id=sent.user.id,
        by=f"{name} (Slack {sent.user.id})" if name else f"Slack {sent.user.id}",
        reason=(typed.value if typed else None) or "",
        reply_to=sent.response_url,
    )


class _About(BaseModel):
    incident_id: str = Field(pattern="^[A-Za-z0-9_.:-]{1,128}$")
    plan: str = Field(pattern="^[0-9a-f]{64}$")


class _User(BaseModel):
    id: str = Field(pattern="^[A-Z0-9]{1,20}$")
    username: str = ""
    name: str = ""


class _Action(BaseModel):
    action_id: Pressed
    value: str


class _Typed(BaseModel):
    value: str | None = None


class _State(BaseModel):
    values: dict[str, dict[str, _Typed]] = {}


class _BlockActions(BaseModel):
    type: Literal["block_actions"]
    user: _User
    actions: list[_Action]
    response_url: str
    state: _State | None = None


def _buttons(asked: PendingApproval) -> list[JsonValue]:
    value = json.dumps({"incident_id": asked.incident_id, "plan": asked.plan})

    def button(pressed: Pressed, label: str, style: str = "") -> JsonObject:
        made: JsonObject = {"type": "button", "action_id": pressed, "value": value, "text": _plain(label)}
        if style:
            made["style"] = style
        if asked.irreversible and pressed != "deny":
            made["confirm"] = {
                "title": _plain("This cannot be undone"),
                "text": _plain(asked.text[:300]),
                "confirm": _plain("Approve"),
                "deny": _plain("Not now"),
            }
        return made

    return [
        button("approve", "Approve", "primary"),
        button("approve_class", f"Approve every {text.words(asked.action)} here"[:75]),
        button("deny", "Deny", "danger"),
    ]


def _plain(written: str) -> JsonObject:
    return {"type": "plain_text", "text": written, "emoji": False}


def _section(written: str) -> JsonValue:
    return {"type": "section", "text": {"type": "mrkdwn", "text": written[:FIELD_CHARACTERS], "verbatim": True}}


def _escaped(written: str) -> str:
    """Escape what Slack would read as links, mentions and commands."""
    return written.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
