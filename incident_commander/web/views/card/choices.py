"""Decides what the card offers a person, given who has acknowledged their part of the incident."""

from dataclasses import dataclass, replace
from typing import Literal

from incident_commander.core.incident import Incident
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.oncall.decisions.teams import Share

from .content import MAX_NAMES, CardSummary


@dataclass(frozen=True, slots=True)
class CardChoice:
    """A button that posts to the link, or a link to another page.

    Attributes:
        key: Identifies a choice whose label varies, so that an open card does not offer it twice.
    """

    label: str
    url: str
    method: Literal["get", "post"] = "get"
    key: str = ""


REVIEW_FIX = CardChoice("Review fix", "?review=true")
"""It comes first for somebody who may approve, because an approval also acknowledges the incident."""


@dataclass(frozen=True, slots=True)
class AcknowledgementOffer:
    """The state of the acknowledgement as a sentence, and the choices. The first choice is the primary button."""

    state: str
    choices: tuple[CardChoice, ...]
    is_done: bool = False

    def lead_with(self, choice: CardChoice) -> AcknowledgementOffer:
        """Return the offer with one of its choices as the primary button."""
        return replace(self, choices=tuple(sorted(self.choices, key=lambda other: other != choice)))


def build_incident_link(summary: CardSummary, incident_url: str) -> CardChoice:
    """Return the link to the incident's page. It opens the Investigate tab while the cause is unknown."""
    if summary.needs_investigation:
        return CardChoice("Investigate", f"{incident_url}?tab=investigate", key="incident")
    return CardChoice("Open incident", incident_url, key="incident")


def build_card_offer(
    incident: Incident,
    share: Share,
    person: str,
    newest: int,
    onward: tuple[CardChoice, ...],
    *,
    confirmed: bool,
    for_all: bool = True,
    is_merged: bool = False,
) -> AcknowledgementOffer:
    """Return what a person can do next.

    Args:
        newest: The ledger's last sequence number. An acknowledgement covers only the alerts up to it.
        onward: The links that come after acknowledging, the most important first.
        confirmed: Whether the person has just pressed the button.
        for_all: Whether the person may acknowledge for the other teams too.
    """
    if is_merged:
        return AcknowledgementOffer("This incident was merged into another one. Its page links to that one.", onward)
    if incident.ended_at is not None:
        return AcknowledgementOffer(
            f"This incident is {incident.status}. There is nothing to acknowledge.", onward, is_done=True
        )
    own, what, others = f"?seen={newest}", "this incident", ""
    if share.only_answers and share.answers:
        state = "You were added as a responder. If you acknowledge, you do not take over the incident."
        return AcknowledgementOffer(state, (CardChoice(f"Acknowledge as {person}", own, "post"), *onward))
    if share.only_answers and share.holder != person:
        return AcknowledgementOffer("You have joined as a responder, and will get updates.", onward, is_done=True)
    rest = onward
    if share.others:
        what, others = "for your team", f"This incident also pages {format_shortened_list(share.others, MAX_NAMES)}."
    if share.others and for_all:
        rest = (*onward, CardChoice("Acknowledge for all teams", f"{own}&all_teams=true", "post"))
    if share.holder == person:
        return AcknowledgementOffer(f"You have acknowledged {what}. {others}".strip(), rest, is_done=True)
    if share.holder:
        take_over = CardChoice(f"Take over as {person}", own, "post")
        return AcknowledgementOffer(
            f"{share.holder} has acknowledged {what}.", (rest[0], take_over, *rest[1:]), is_done=True
        )
    state = "The incident has changed since you opened this card. Acknowledge it again." if confirmed else others
    return AcknowledgementOffer(state, (CardChoice(f"Acknowledge as {person}", own, "post"), *rest))
