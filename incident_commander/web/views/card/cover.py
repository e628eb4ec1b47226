"""Renders the page on which a colleague takes or declines the shifts of an absent person, without signing in."""

import hashlib
from collections.abc import Sequence
from datetime import datetime
from html import escape
from urllib.parse import urlencode

from incident_commander.oncall.duty.absences.shifts import AbsentShift
from incident_commander.oncall.schedules.wording import format_people

from ..on_call.absences import AbsenceOverview
from .choices import AcknowledgementOffer, CardChoice
from .html import render_offer_page

_MAX_SHIFTS = 31
"""How many shifts of one schedule the page lists. The rest are only counted."""
_DECLINE = "?decline=true"


def render_cover_page(absence: AbsenceOverview, colleague: str, refusal: str = "") -> str:
    """Return the page with the absence's shifts, and the buttons to take them, decline them or give them back."""
    uncovered = list(dict.fromkeys(each.schedule for each in absence.shifts if not each.is_covered))
    choices = [CardChoice(f"Cover {name}", f"?{urlencode({'schedule': name})}", "post") for name in uncovered]
    if len(uncovered) > 1:
        choices.insert(0, CardChoice("Cover all shifts", "?", "post"))
    state = _own_part(absence, colleague)
    if any(cover.person == colleague for cover in absence.covers):
        choices.append(CardChoice("Give the shifts back", _DECLINE, "post"))
    elif uncovered and colleague in absence.asked:
        choices.append(CardChoice("Decline", _DECLINE, "post"))
    elif uncovered:
        state = f"You are not covering for {absence.person}. {state}".strip()
    if not uncovered:
        state = state or "No cover is needed."
    heading = f"Can you cover for {absence.person}?" if uncovered else f"{absence.person} is away"
    stays = " They stay on call until somebody accepts." if uncovered else ""
    content = (
        f'<p class="soft">For {escape(colleague)}</p><h1>{escape(heading)}</h1>'
        f"<p>{escape(absence.person)} is away from {_period(absence.starts_at, absence.ends_at)}.{stays}</p>"
    )
    for name in dict.fromkeys(each.schedule for each in absence.shifts):
        content += _schedule(name, [each for each in absence.shifts if each.schedule == name])
    return render_offer_page(
        heading, content, AcknowledgementOffer(refusal or state, tuple(choices), is_done=not refusal)
    )


def render_cover_confirmation(warnings: Sequence[str], schedule: str, *, gives_back: bool = False) -> str:
    """Return the page that asks the colleague to confirm the effects of taking shifts, or of giving them back."""
    heading = "Nothing has changed yet"
    listed = "".join(f'<p class="callout" data-tone="warn">{escape(each)}</p>' for each in warnings)
    if gives_back:
        action = "give the shifts back"
        confirm = CardChoice("Give them back anyway", f"{_DECLINE}&confirm={compute_warnings_key(warnings)}", "post")
    else:
        action = "take the shifts"
        confirm = CardChoice(
            "Cover anyway", f"?{urlencode({'schedule': schedule, 'confirm': compute_warnings_key(warnings)})}", "post"
        )
    content = f"<h1>{heading}</h1><p>Check these effects before you {action}.</p>{listed}"
    return render_offer_page(heading, content, AcknowledgementOffer("", (confirm, CardChoice("Back", "?"))))


def compute_warnings_key(warnings: Sequence[str]) -> str:
    """Return a short text that identifies the warnings that a page has shown."""
    return hashlib.sha256("\n".join(warnings).encode()).hexdigest()[:16]


def _own_part(absence: AbsenceOverview, colleague: str) -> str:
    """Say which shifts a colleague has agreed to cover, and which ones they get without having agreed."""
    own = dict.fromkeys(each.schedule for each in absence.shifts if colleague in each.covered_by)
    covers = {each.schedule for each in absence.covers if each.person == colleague}
    agreed = [name for name in own if covers & {None, name}]
    sentences = [f"You are covering for {absence.person} in {format_people(agreed)}."] if agreed else []
    if moved := [name for name in own if name not in agreed]:
        sentences.append(f"While {absence.person} is away, you are on call for {format_people(moved)} as listed.")
    return " ".join(sentences)


def _schedule(name: str, shifts: Sequence[AbsentShift]) -> str:
    items = [f"<li>{_period(each.start, each.end)}{_state(each)}</li>" for each in shifts[:_MAX_SHIFTS]]
    if len(shifts) > _MAX_SHIFTS:
        items.append(f"<li>and {len(shifts) - _MAX_SHIFTS:,} more</li>")
    return f'<section class="step"><h2>{escape(name)}</h2><ul>{"".join(items)}</ul></section>'


def _state(shift: AbsentShift) -> str:
    return f'<p class="soft">On call instead: {escape(format_people(shift.covered_by))}</p>' if shift.is_covered else ""


def _period(start: datetime, end: datetime) -> str:
    """Return two times in UTC, which the card's script replaces with the reader's local time."""
    times = (
        f'<time data-date data-weekday data-zone datetime="{at:%FT%TZ}">{at:%a %d %b %H:%M}&nbsp;UTC</time>'
        for at in (start, end)
    )
    return " to ".join(times)
