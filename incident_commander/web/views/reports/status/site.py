"""Generates the files of the status page.

The files link to each other by name and load nothing else, so any web host can serve them.
"""

import math
import re
from collections.abc import Iterable
from functools import cache
from html import escape
from pathlib import Path
from urllib.parse import urljoin
from uuid import NAMESPACE_URL, uuid5
from xml.etree.ElementTree import Element, SubElement, tostring

from incident_commander.core.settings import PROJECT
from incident_commander.core.texts import wording as text
from incident_commander.web.views.markdown import convert_markdown_to_html

from ..postmortems import add_open_incident_notice
from ..public_incident import STEP_WORDS, PublicIncident
from .cards import StatusCard, build_status_cards
from .history import DAYS, Component, Day, State, StatusPageContent

INDEX, FEED, SUMMARY = "index.html", "feed.atom", "status.json"
POSTMORTEM_FILE = re.compile(r"postmortem-[0-9a-f]{12}\.html")
LISTED = 50
"""How many ended incidents the page and the feed list."""
MAX_STEPS = 10
_STATES: dict[State, str] = {
    "operational": "Operational",
    "degraded": "Degraded",
    "disrupted": "Disrupted",
    "unknown": "No data",
}
_HEADLINES: dict[State, str] = {
    "operational": "All services are operational",
    "degraded": "Some services are degraded",
    "disrupted": "Some services are disrupted",
}


def build_status_site(status: StatusPageContent) -> dict[str, bytes]:
    """Return all files, keyed by name. The index comes last, after the files that it links to."""
    files = {SUMMARY: status.model_dump_json(exclude={"postmortems", "url"}), FEED: _render_atom_feed(status)}
    for reference, published in status.postmortems.items():
        incident = published.incident
        markdown = published.markdown if incident.ended_at else add_open_incident_notice(published.markdown)
        files[_postmortem_file(reference)] = _page(
            f"{incident.title}: {status.title}",
            f'<header><a href="{INDEX}">{escape(status.title)}</a></header>'
            f'<main class="card prose">{convert_markdown_to_html(markdown, top_level=1)}</main>'
            f"<footer>Published {published.at:%Y-%m-%d %H:%M} UTC</footer>",
        )
    files[INDEX] = _index(status)
    return {name: content.encode() for name, content in files.items()}


def _postmortem_file(reference: str) -> str:
    return f"postmortem-{reference}.html"


def _select_listed_cards(status: StatusPageContent) -> tuple[list[StatusCard], list[StatusCard], int]:
    """Return the cards of open incidents, the cards of recently ended incidents, and the number of omitted cards."""
    cards = build_status_cards(status.incidents)
    ended = [each for each in cards if each.incident.ended_at]
    return [each for each in cards if not each.incident.ended_at], ended[:LISTED], len(ended[LISTED:])


def _index(status: StatusPageContent) -> str:
    ongoing, ended, unlisted = _select_listed_cards(status)
    legend = "".join(f'<li><i class="{state}"></i>{words}</li>' for state, words in _STATES.items())
    return _page(
        status.title,
        f'<header><h1>{escape(status.title)}</h1><a href="{FEED}">Subscribe to the feed</a></header><main>'
        f'<p class="banner {status.state}"><strong>{_HEADLINES[status.state]}</strong>'
        f"<span>As of {status.as_of:%Y-%m-%d %H:%M} UTC</span></p>"
        + (f"<h2>Open incidents</h2>{_incidents(ongoing, status)}" if ongoing else "")
        + f'<h2>Services</h2><ul class="card components">{"".join(map(_component, status.components))}</ul>'
        f'<ul class="legend">{legend}</ul><h2>Past incidents</h2>'
        + (_incidents(ended, status) or '<p class="card">No past incident is on record.</p>')
        + (f"<p>Earlier incidents that are not listed: {unlisted:,}.</p>" if unlisted else "")
        + f'</main><footer>Times are in UTC. <a href="{SUMMARY}">This page as JSON</a></footer>',
    )


def _component(component: Component) -> str:
    share = component.share_without_incident
    bad = sum(day.state in ("degraded", "disrupted") for day in component.days)
    known = sum(day.state != "unknown" for day in component.days)
    figure = "Not enough history yet"
    if share is not None:  # rounded down, so that a short incident does not disappear in 100 %
        figure = f"{math.floor(share * 10_000) / 100:.2f}% incident-free over {text.format_count(known, 'day')}"
    return (
        f'<li><div class="line"><h3>{escape(component.name)}</h3>'
        f'<span class="chip {component.state}">{_STATES[component.state]}</span></div>'
        f'<div class="days" role="img" aria-label="Incidents on {bad} of {text.format_count(known, "day")} on record">'
        f"{''.join(map(_day, component.days))}</div>"
        f'<div class="line note"><span>{DAYS} days ago</span><span>{figure}</span><span>Today</span></div></li>'
    )


def _day(day: Day) -> str:
    lasted = f", {text.format_duration(day.seconds)}" if day.seconds else ""
    return f'<i class="{day.state}" title="{day.date}: {_STATES[day.state]}{lasted}"></i>'


def _incidents(cards: Iterable[StatusCard], status: StatusPageContent) -> str:
    return "".join(_incident(each, status) for each in cards)


def _incident(card: StatusCard, status: StatusPageContent) -> str:
    incident = card.incident
    lasted = f" and lasted {incident.lasted}" if incident.ended_at else ""
    anchors = "".join(f'<span id="incident-{each}"></span>' for each in card.references[1:])
    published = (each for each in card.references if each in status.postmortems)
    links = " ".join(f'<a href="{_postmortem_file(each)}">Read the postmortem</a>' for each in published)
    joined = f" This covers {len(card.references)} overlapping incidents." if card.references[1:] else ""
    state = ("operational", "Resolved") if incident.ended_at else (incident.level, _STATES[incident.level])
    return (
        f'<article class="card" id="incident-{incident.reference}">{anchors}<div class="line">'
        f'<h3>{escape(incident.title)}</h3><span class="chip {state[0]}">{state[1]}</span></div>'
        f'<p class="note">Started {incident.began_at:%Y-%m-%d %H:%M} UTC{lasted}.{joined}</p>'
        f"{_updates(incident)}{links}</article>"
    )


def _updates(incident: PublicIncident) -> str:
    """Return the last steps of the response and all published updates, newest first."""
    entries = [(step.at, *STEP_WORDS[step.step]) for step in incident.updates[-MAX_STEPS:]]
    for message in incident.messages:
        corrected = f" (corrected at {message.corrected_at:%H:%M})" if message.corrected_at else ""
        entries.append((message.at, f"Update{corrected}", message.text))
    entries.sort(key=lambda entry: entry[0])
    rows = (
        f"<li><time>{at:%Y-%m-%d %H:%M}</time> <span><b>{name}.</b> {escape(words)}</span></li>"
        for at, name, words in reversed(entries)
    )
    return f'<ul class="updates">{"".join(rows)}</ul>'


def _page(title: str, body: str) -> str:
    return (
        '<!doctype html><html lang="en"><head><meta charset="utf-8">'
        '<meta name="viewport" content="width=device-width, initial-scale=1"><link rel="icon" href="data:,">'
        f'<title>{escape(title)}</title><link rel="alternate" type="application/atom+xml" href="{FEED}">'
        f"<style>{_styles()}</style></head><body>{body}</body></html>\n"
    )


@cache
def _styles() -> str:
    files = (PROJECT / "assets" / "tokens.css", Path(__file__).with_name("status.css"))
    return " ".join(re.sub(r"/\*.*?\*/", "", "".join(file.read_text("utf-8") for file in files)).split())


def _render_atom_feed(status: StatusPageContent) -> str:
    """Return an Atom feed with one entry for each card. An entry changes whenever its card gets an update."""

    def add(parent: Element, **fields: str) -> None:
        for tag, content in fields.items():
            SubElement(parent, tag).text = content

    base = status.url and status.url.removesuffix(INDEX).rstrip("/") + "/"
    feed = Element("feed", xmlns="http://www.w3.org/2005/Atom")
    add(feed, id=uuid5(NAMESPACE_URL, base or status.title).urn, title=status.title)
    add(feed, updated=status.as_of.isoformat(timespec="seconds"))
    add(SubElement(feed, "author"), name=status.title)
    SubElement(feed, "link", href=urljoin(base, INDEX))
    SubElement(feed, "link", rel="self", href=urljoin(base, FEED))
    ongoing, ended, _ = _select_listed_cards(status)
    for incident, references in (*ongoing, *ended):
        last = incident.updates[-1]
        changed_at = max([last.at, *(message.corrected_at or message.at for message in incident.messages)])
        published = next((status.postmortems[each] for each in references if each in status.postmortems), None)
        page = f"{INDEX}#incident-{incident.reference}"
        page = _postmortem_file(published.incident.reference) if published else page
        entry = SubElement(feed, "entry")
        add(
            entry,
            id=uuid5(NAMESPACE_URL, incident.reference).urn,
            title=f"{STEP_WORDS[last.step][0]}: {incident.title}",
            updated=max(changed_at, published.at if published else changed_at).isoformat(timespec="seconds"),
        )
        SubElement(entry, "link", href=urljoin(base, page))
        SubElement(entry, "content", type="html").text = _updates(incident)
    return f'<?xml version="1.0" encoding="utf-8"?>\n{tostring(feed, "unicode")}\n'
