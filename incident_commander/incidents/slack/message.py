"""Builds the Slack messages for approval requests, escalated incidents and answers, and reads button presses."""

import json
import textwrap
from collections.abc import Iterator, Sequence
from typing import Literal

from pydantic import BaseModel, Field, JsonValue, ValidationError

from incident_commander.core.base import Digest, IncidentId, JsonObject, UtcDatetime
from incident_commander.core.event import Event
from incident_commander.core.incident import Incident
from incident_commander.core.llm.opinion import ModelOpinion
from incident_commander.core.llm.questions import Exchange
from incident_commander.core.oncall.slack_names import format_slack_name
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import Story
from incident_commander.core.story.cited_evidence import describe_cited_evidence
from incident_commander.core.story.sentences import (
    describe_cause,
    describe_fix,
    describe_model_words,
    describe_team,
    format_call_line,
    list_evidence_lines,
)
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.fault_texts import get_fault_text
from incident_commander.core.texts.proposal_texts import NEEDS_REVIEW, describe_irreversibility, describe_proposer
from incident_commander.core.texts.wording import format_as_one_line
from incident_commander.oncall.channels.message import NO_COMMAND
from incident_commander.oncall.incident_text import (
    MAX_SENTENCE_LENGTH,
    build_incident_url,
    describe_manual_fix,
    find_defect_to_fix,
    fits_a_message,
)

from ..event_text import describe_ledger_event
from ..fixing.pending_approval import PendingApproval

Pressed = Literal["approve", "approve_class", "deny", "take", "close"]

REASON = "reason"
MAX_LISTED_INCIDENTS = 10
HEADER_CHARACTERS = 150
FIELD_CHARACTERS = 2900
"""The maximum lengths of a header and a section, chosen to stay within Slack's limits."""
_FOR_PROPOSAL = " for the model's proposal"


class NotOurs(ValueError):
    """The payload is not from a button of Incident Commander. The message says what is wrong."""


class Press(BaseModel):
    """A button press, with the fields that are needed to answer it.

    Attributes:
        plan: The plan's digest, or empty if the message is not an approval request.
        by: The user's name and Slack id. The id is included because names can be changed.
        reason: The text of the message's reason field, which may be empty.
        reply_to: The URL where Slack accepts the reply.
        requested_at: The time of the approval request. None for other messages and for those of earlier versions.
    """

    incident_id: IncidentId
    plan: Digest
    pressed: Pressed
    user_id: str
    by: str
    reason: str
    reply_to: str
    shown: str = ""
    requested_at: UtcDatetime | None = None


def build_approval_message(
    asked: PendingApproval, page: str, others: Sequence[PendingApproval] = (), story: Story | None = None
) -> JsonObject:
    """Return the Slack message for an approval request, with a field for the reason and the buttons.

    Args:
        page: The URL of /ops.
        others: The request's other options, which have messages of their own.
        story: The incident's story. Without it, the message has the cause that the request states.
    """
    cause = asked.cause or asked.defect
    if story is not None and story.cause.headline:
        cause = text.join_sentences(story.cause.headline, story.cause.basis, asked.evidence)
    facts = (
        ("The built-in checks and the model disagree", asked.disagreement),
        ("Warnings", _list_harms(asked)),
        ("What", _list_steps(asked)),
        (
            "Source",
            describe_proposer(asked.proposed_by, has_alternative=bool(others), is_remembered=asked.is_remembered),
        ),
        ("Other option", "\n".join(each.text for each in others)),
        ("Cause", cause),
        ("Why", asked.rationale.removesuffix(" ".join(asked.warnings)).strip()),
        ("Why approval is needed", " ".join(asked.reason.replace(asked.disagreement, "").split())),
        ("The agents' opinions" if asked.proposed_by == "model" else "Votes", asked.votes),
        ("Objections", "\n".join(asked.objections)),
        ("Who may approve", ", ".join(asked.approvers)),
        ("Blast radius", asked.blast_radius),
        ("Undo", asked.undo or "Cannot be undone"),
        ("Checks", "\n".join(asked.checks)),
        ("Denied before", "\n".join(asked.denied_before)),
        ("Expires", f"{text.format_utc_date_time(asked.expires_at)} UTC"),
    )
    kind = "Demo, simulated: approval" if asked.simulated else "Approval"
    subject = f"{kind} requested{_FOR_PROPOSAL if asked.proposed_by == 'model' else ''}: {asked.text}"
    blocks: list[JsonValue] = [
        {"type": "header", "text": _plain(subject[:HEADER_CHARACTERS])},
        _link(page, asked.incident_id, asked.title, asked.severity),
        *(_section(f"*{name}*\n{escape_slack_text(told)}") for name, told in facts if told),
        *_list_team_sections(story),
        _reason_field("deny" if asked.simulated else "deny or close"),
        {"type": "actions", "block_id": "answer", "elements": _buttons(asked)},
    ]
    return {"text": escape_slack_text(subject), "blocks": blocks}


def build_proposal_notice(asked: PendingApproval, page: str) -> JsonObject:
    """Build the message that reports a written fix, which cannot be answered in Slack."""
    subject = f"Approval requested{_FOR_PROPOSAL}: {asked.text}"
    value = json.dumps({"incident_id": asked.incident_id})
    blocks: list[JsonValue] = [
        {"type": "header", "text": _plain(subject[:HEADER_CHARACTERS])},
        _link(page, asked.incident_id, asked.title, asked.severity),
        *(
            _section(escape_slack_text(told))
            for told in (_list_harms(asked), asked.steps and _list_steps(asked))
            if told
        ),
        _section(NEEDS_REVIEW),
        _reason_field("close"),
        {"type": "actions", "block_id": "answer", "elements": _take_and_close(value)},
    ]
    return {"text": escape_slack_text(subject), "blocks": blocks}


def build_escalation_message(
    record: IncidentRecord, story: Story, page: str, opinion: ModelOpinion | None = None
) -> JsonObject:
    """Build the Slack message for an incident that needs a person, with buttons to acknowledge and to close it.

    Args:
        opinion: The model's conclusion, as `prepare_opinion_for_message` returns it.
    """
    incident = record.incident
    subject = format_as_one_line(f"Needs you: {incident.title}", HEADER_CHARACTERS)
    blocks: list[JsonValue] = [
        {"type": "header", "text": _plain("Needs you")},
        _link(page, incident.id, incident.title, incident.severity),
        *_list_story_sections(record, story, opinion),
        *_list_team_sections(story),
        _reason_field("close"),
        {
            "type": "actions",
            "block_id": "answer",
            "elements": _take_and_close(json.dumps({"incident_id": incident.id})),
        },
    ]
    return {"text": escape_slack_text(subject), "blocks": blocks}


def build_escalation_list(incidents: Sequence[Incident], page: str) -> JsonObject:
    """Build one Slack message for many incidents that need a person, with links to the first few."""
    subject = f"{len(incidents)} more incidents need you"
    blocks: list[JsonValue] = [
        {"type": "header", "text": _plain(subject)},
        *(_link(page, each.id, each.title, each.severity) for each in incidents[:MAX_LISTED_INCIDENTS]),
        _section(f"<{page}|All incidents>"),
    ]
    return {"text": subject, "blocks": blocks}


def build_conclusion_message(record: IncidentRecord, story: Story, opinion: ModelOpinion, page: str) -> JsonObject:
    """Build the message that reports a model's conclusion, as `prepare_opinion_for_message` returns it."""
    incident, words = record.incident, describe_model_words(story, opinion, is_news=True)
    said = escape_slack_text(text.join_sentences(describe_cause(story), words, describe_cited_evidence(record, story)))
    return {"text": said, "blocks": [_section(said), _link(page, incident.id, incident.title, incident.severity)]}


def build_coordination_message(incident: Incident, story: Story, event: Event, page: str) -> JsonObject:
    """Build the message about an update, a handover, a role, the call or a follow-up. People's words are plain text."""
    described = describe_ledger_event(event)
    words = escape_slack_text("\n".join(filter(None, (described.title, described.detail))))
    parts = textwrap.wrap(words, FIELD_CHARACTERS, replace_whitespace=False, break_on_hyphens=False)
    blocks: list[JsonValue] = [
        _link(page, incident.id, incident.title, incident.severity),
        *(dict[str, JsonValue](type="section", text=_plain(part)) for part in parts),
        *_list_team_sections(story),
    ]
    if event.kind == "incident.noted" and not event.payload["public"]:
        blocks.append(
            _section(f"<{build_incident_url(page, incident.id)}#latest-updates|Publish an update for customers>")
        )
    return {"text": escape_slack_text(f"{described.title}: {format_as_one_line(incident.title)}"), "blocks": blocks}


def build_answer_message(exchange: Exchange, link: str) -> JsonObject:
    """Build the reply to a question. It is plain text, so that Slack does not interpret mentions, links or formatting.

    Args:
        link: The URL of the incident's page, or empty if there is no incident.
    """
    stored, blocks = exchange.stored, list[JsonValue]()
    shown = [(each.text, each.facts) for each in exchange.statements] or [(stored.text, stored.facts)]
    for said, facts in shown:
        if said:
            blocks.append({"type": "section", "text": _build_bounded_field(said)})
        if facts:
            lines = (
                format_as_one_line(each.text, MAX_SENTENCE_LENGTH) + (each.source and f" ({each.source})")
                for each in facts
            )
            quoted = _build_bounded_field("\n".join(f"• {line}" for line in lines))
            blocks.append({"type": "context", "elements": [quoted]} if said else {"type": "section", "text": quoted})
    if stored.command and not exchange.statements:
        blocks.append(_command(stored.command))
    about = (
        exchange.by if exchange.statements else stored.by and f"{stored.by}.",
        f"Tools used: {', '.join(exchange.tools)}." if exchange.tools else "",
        exchange.note,
        "The model is working on its answer…" if exchange.is_running else "",
    )
    footer: list[JsonValue] = [_build_bounded_field(" ".join(filter(None, about)))] if any(about) else []
    if link:
        footer.append({"type": "mrkdwn", "text": f"<{link}|Open the incident>", "verbatim": True})
    if footer:
        blocks.append({"type": "context", "elements": footer})
    # Slack parses `text`, which notifications show, so it contains nothing from outside.
    return {"text": "Incident Commander replied to a question.", "blocks": blocks}


def build_public_reply(outcome: str) -> JsonObject:
    """Return a reply that is visible to everyone. The original message and its buttons stay in place."""
    return {"replace_original": False, "response_type": "in_channel", "text": escape_slack_text(outcome)}


def build_button_reply(outcome: str, *, replace: bool) -> JsonObject:
    """Build the reply to a button press.

    If `replace` is true, the reply replaces the original message for everyone. Otherwise only the person who pressed
    the button sees the reply.
    """
    if replace:
        return {"replace_original": True, "text": escape_slack_text(outcome)}
    return {"replace_original": False, "response_type": "ephemeral", "text": escape_slack_text(outcome)}


def parse_button_press(payload: JsonValue) -> Press:
    """Read which button was pressed from a Slack payload.

    Raises:
        NotOurs: The payload is not a button press, or belongs to a message that Incident Commander did not send.
    """
    try:
        sent = _BlockActions.model_validate(payload)
        (action,) = sent.actions
        about = _About.model_validate(json.loads(action.value))
    except (ValidationError, ValueError, RecursionError) as error:
        raise NotOurs("this payload is not from an Incident Commander button") from error
    if not about.plan and action.action_id not in ("take", "close"):
        raise NotOurs("this answer does not identify a fix")
    typed = (sent.state.values.get(REASON) or {}).get(REASON) if sent.state else None
    return Press(
        incident_id=IncidentId(about.incident_id),
        plan=Digest(about.plan),
        pressed=action.action_id,
        user_id=sent.user.id,
        by=format_slack_name(sent.user.username or sent.user.name, sent.user.id),
        reason=(typed.value if typed else None) or "",
        reply_to=sent.response_url,
        shown=about.shown,
        requested_at=about.requested_at,
    )


class _About(BaseModel):
    incident_id: str = Field(pattern="^[A-Za-z0-9_.:-]{1,128}$")
    plan: str = Field(default="", pattern="^[0-9a-f]{64}$")
    shown: str = ""
    requested_at: UtcDatetime | None = None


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


def _list_harms(asked: PendingApproval) -> str:
    lasting = [describe_irreversibility(len(asked.steps))] if asked.irreversible else []
    return "\n".join((*asked.warnings, *lasting))


def _list_steps(asked: PendingApproval) -> str:
    return "\n".join(f"{number}. {step.text}" for number, step in enumerate(asked.steps, 1)) or asked.text


def _buttons(asked: PendingApproval) -> list[JsonValue]:
    value = json.dumps(
        {
            "incident_id": asked.incident_id,
            "plan": asked.plan,
            "shown": asked.disagreement_key,
            "requested_at": asked.requested_at.isoformat(),
        }
    )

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

    for_class = button("approve_class", f"Approve every {text.format_identifier(asked.action)} here"[:75])
    return [
        button("approve", "Approve", "primary"),
        *([for_class] if asked.may_cover_class else []),
        button("deny", "Deny", "danger"),
        *([] if asked.simulated else _take_and_close(value)),
    ]


def _list_story_sections(record: IncidentRecord, story: Story, opinion: ModelOpinion | None) -> Iterator[JsonValue]:
    """Yield the cause, the fix and the next step. A team's channel gets no quotations of a confidential cause."""
    diagnosed, defect = record.diagnosis and record.diagnosis.cause, find_defect_to_fix(record, story)
    is_confidential = diagnosed and get_fault_text(diagnosed.fault).withheld
    evidence = () if is_confidential else (describe_cited_evidence(record, story), *list_evidence_lines(record, story))
    model_words = describe_model_words(story, opinion, is_news=story.cause.found_by != "person")
    sections = {
        "Cause": (describe_cause(story), model_words, *evidence),
        "Fix": (*story.fix.earlier, describe_fix(story)),
        "Next step": (story.next_step.text,),
        "Manual fix": (describe_manual_fix(defect, story) if defect else "",),
    }
    for heading, lines in sections.items():
        if written := "\n".join(filter(None, lines)):
            yield _section(f"*{heading}*\n{escape_slack_text(written)}")
    if defect and defect.command:
        yield _command(defect.command)


def _list_team_sections(story: Story | None) -> Iterator[JsonValue]:
    """Yield who works on an incident, and the call. Only an `https` address becomes a link."""
    if story is None or not (team := describe_team(story)):
        return
    yield {"type": "context", "elements": [_build_bounded_field(team)]}
    if url := story.team.call_url:
        yield _section(f"<{escape_slack_text(url).replace('|', '%7C')}|Join the call>")
    elif call := format_call_line(story):
        yield {"type": "context", "elements": [_build_bounded_field(call)]}


def _command(command: str) -> JsonValue:
    code = f"```{escape_slack_text(command)}```"
    return _section(code if fits_a_message(command) and len(code) <= FIELD_CHARACTERS else NO_COMMAND)


def _take_and_close(value: str) -> list[JsonValue]:
    return [
        {"type": "button", "action_id": "take", "value": value, "text": _plain("Acknowledge")},
        {"type": "button", "action_id": "close", "value": value, "text": _plain("Close")},
    ]


def _reason_field(needed_to: str) -> JsonValue:
    return {
        "type": "input",
        "block_id": REASON,
        "optional": True,
        "label": _plain(f"Reason (needed to {needed_to})"),
        "element": {"type": "plain_text_input", "action_id": REASON, "max_length": 500},
    }


def _link(page: str, incident_id: str, title: str, severity: str) -> JsonValue:
    return _section(
        f"<{build_incident_url(page, incident_id)}|{escape_slack_text(format_as_one_line(title))}> "
        f"({escape_slack_text(severity)})"
    )


def _plain(written: str) -> JsonObject:
    return {"type": "plain_text", "text": written, "emoji": False}


def _build_bounded_field(written: str) -> JsonObject:
    return _plain(escape_slack_text(written)[:FIELD_CHARACTERS])


def _section(written: str) -> JsonValue:
    return {"type": "section", "text": {"type": "mrkdwn", "text": written[:FIELD_CHARACTERS], "verbatim": True}}


def escape_slack_text(written: str) -> str:
    """Escape text that Slack would interpret as links, mentions or commands."""
    return written.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
