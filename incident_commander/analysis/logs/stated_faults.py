"""Finds faults that a platform or server states itself, such as Kubernetes and RDS in their events."""

import re
import tomllib
from collections import defaultdict
from functools import cache, lru_cache
from pathlib import Path

from pydantic import TypeAdapter

from ...domain.base import ServiceName
from ...domain.findings import FaultKind
from ...domain.telemetry import LAST_WORDS, LogRecord, Observations
from ..clues import Clue, Lead
from ..words import quoted
from .patterns import templates_of

_RECENT_SECONDS = 1200.0
"""What was last stated longer before the first alert is another problem. Common alert rules wait for 15 minutes."""
_STATED, _NOT_RUNNING = 4.0, 2.5
_LAST_WORDS = 0.5
_CONCERN = 0.8
_MOST_READ, _MOST_QUOTED = 600, 160


def stated_leads(observations: Observations) -> tuple[Lead, ...]:
    """Return a lead for each service and kind of fault that is stated recently, and more often than earlier."""
    recent = observations.onset_hint.timestamp() - _RECENT_SECONDS
    stated: defaultdict[tuple[ServiceName, FaultKind], list[LogRecord]] = defaultdict(list)
    for record, template in zip(observations.logs, templates_of(observations.logs), strict=True):
        # Routine lines are many, and their template says as much as each of them.
        text = template.text if record.level in ("DEBUG", "INFO") else record.message
        reasons = "".join(f"{value} " for name, value in record.attributes if name == "reason")
        if fault := _fault_in((reasons + text)[:_MOST_READ]):
            stated[record.service, fault].append(record)
    leads = []
    for (service, fault), records in sorted(stated.items()):
        new = [record for record in records if record.at.timestamp() >= recent]
        if 2 * len(new) > len(records):
            first = min(new, key=lambda record: (record.at, record.message))
            what = f"{service} logged {quoted(first.message, _MOST_QUOTED)}."
            clue = Clue("logs", what, _NOT_RUNNING if fault == "service_down" else _STATED, first.at.timestamp())
            leads.append(Lead(service, fault, first.at.timestamp(), (clue,), _CONCERN))
    explained = {lead.service for lead in leads if lead.fault != "service_down"}
    return tuple(lead for lead in leads if lead.fault != "service_down" or lead.service not in explained)


def _last_line(who: str, record: LogRecord) -> str:
    return f"The last output of {who} was {quoted(record.message, 2 * _MOST_QUOTED)}."


def last_words(observations: Observations) -> dict[ServiceName, Clue]:
    """Return the newest last words of each service's processes. They weigh little, since the crash is counted too."""
    recent = observations.onset_hint.timestamp() - _RECENT_SECONDS
    return {
        record.service: Clue("logs", _last_line(who, record), _LAST_WORDS, at)
        for record in observations.logs
        for name, who in record.attributes
        if name == LAST_WORDS and (at := record.at.timestamp()) >= recent
    }


@lru_cache(maxsize=4096)
def _fault_in(text: str) -> FaultKind | None:
    """The kind of fault that a line states; None for most lines."""
    lower = text.lower()
    return next((fault for fault, phrases in _phrases().items() if phrases.search(lower)), None)


@cache
def _phrases() -> dict[FaultKind, re.Pattern[str]]:
    written = tomllib.loads(Path(__file__).with_suffix(".toml").read_text("utf-8"))
    loaded = TypeAdapter(dict[FaultKind, list[str]]).validate_python(written)
    return {fault: re.compile("|".join(phrases)) for fault, phrases in loaded.items()}
