"""Formats external text and times for a Markdown document."""

import re
from datetime import datetime

from incident_commander.core.texts import wording as text
from incident_commander.core.texts.wording import format_as_one_line
from incident_commander.core.times import IncidentTimes


def escape_markdown(words: str, max_length: int = 300) -> str:
    """Return external text as one line, with Markdown and HTML characters escaped."""
    escaped = format_as_one_line(words, max_length).replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
    return re.sub(r"([\\`*\[\]|~]|(?<!\w)_|_(?!\w)|^[#+\-=])", r"\\\1", escaped)


def escape_markdown_sentence(words: str, max_length: int) -> str:
    """Escape external text and end it with a full stop. Long text is cut after the last sentence that fits."""
    if len(words) > max_length:
        words = words[:max_length].rpartition(". ")[0] or words
    return text.add_full_stop(escape_markdown(words, max_length))


def format_postmortem_time(moment: datetime, times: IncidentTimes) -> str:
    """Format a time of day, including the date if it differs from the incident's start date."""
    day = "" if moment.date() == times.started_at.date() else f"{moment.day} {moment:%b} "
    return day + text.format_utc_time(moment)


def insert_notice(markdown: str, notice: str) -> str:
    """Insert a paragraph below a document's title, or at its start if it has no title."""
    if not notice:
        return markdown
    title, _, rest = markdown.partition("\n")
    if not title.startswith("# "):
        return f"{notice}\n\n{markdown}"
    return "\n\n".join((title, notice, rest.lstrip("\n")))
