"""Changes a recorded decision in memory, to show that verification detects the change."""

from dataclasses import dataclass, replace
from typing import Literal, get_args

from incident_commander.core.base import Value
from incident_commander.core.event import Event
from incident_commander.core.fixes.ballot import Certificate
from incident_commander.core.fixes.plan import Plan

Tampering = Literal["ballot", "plan", "event"]
TAMPERINGS: tuple[Tampering, ...] = get_args(Tampering)


@dataclass(frozen=True, slots=True)
class VerificationInput:
    """The data to verify."""

    certificate: Certificate | None
    plan: Plan | None
    events: tuple[Event, ...]


@dataclass(frozen=True, slots=True)
class TamperedText:
    """A change made in memory: its description, and the text before and after."""

    text: str = ""
    before: str = ""
    after: str = ""


class NothingToTamper(LookupError):
    """Raised when the recording lacks the item to be changed. The message says what is missing."""


def apply_tampering(subject: VerificationInput, tampering: Tampering) -> tuple[VerificationInput, TamperedText]:
    """Change one letter of a ballot, the plan or an event.

    Raises:
        NothingToTamper: The recording has no certificate.
    """
    certificate, plan = subject.certificate, subject.plan
    if tampering == "event":
        return _tampered_event(subject)
    if certificate is None or plan is None:
        raise NothingToTamper("this recording has no certificate, because the agents did not agree")
    if tampering == "plan":
        changed = plan.model_copy(update={"rationale": _one_letter_off(plan.rationale)})
        change = TamperedText("One letter of the chosen plan's rationale", *_around(plan, changed))
        return replace(subject, plan=changed), change
    signed = certificate.ballots[0]
    judgement = signed.ballot.judgement
    forged_judgement = judgement.model_copy(update={"reason": _one_letter_off(judgement.reason)})
    forged = signed.model_copy(update={"ballot": signed.ballot.model_copy(update={"judgement": forged_judgement})})
    change = TamperedText(f"One letter of {signed.ballot.voter}'s vote", *_around(signed.ballot, forged.ballot))
    ballots = (forged, *certificate.ballots[1:])
    return replace(subject, certificate=certificate.model_copy(update={"ballots": ballots})), change


def _tampered_event(subject: VerificationInput) -> tuple[VerificationInput, TamperedText]:
    place = len(subject.events) // 2
    event = subject.events[place]
    changed = event.model_copy(update={"actor": _one_letter_off(event.actor)})
    events = (*subject.events[:place], changed, *subject.events[place + 1 :])
    return replace(subject, events=events), TamperedText(
        f"One letter of event {event.sequence}", *_around(event, changed)
    )


def _one_letter_off(words: str) -> str:
    """Return the text with its first character replaced by the next character in Unicode order."""
    return chr(ord(words[0]) + 1) + words[1:] if words else "x"


def _around(before: Value, after: Value) -> tuple[str, str]:
    """Return excerpts of the canonical JSON of both values, around the first byte at which they differ."""
    left, right = before.canonical(), after.canonical()
    place = next(at for at, (one, other) in enumerate(zip(left, right, strict=False)) if one != other)
    start, end = max(0, place - 24), place + 24
    shown, changed = (f"byte {place}: …{each[start:end].decode(errors='replace')}…" for each in (left, right))
    return shown, changed
