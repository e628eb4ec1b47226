"""Reads incidents of third-party providers from status_feed.json, in the usual format of hosted status pages."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from pathlib import Path

from pydantic import JsonValue

from incident_commander.core.telemetry import ProviderIncident

from ..fields import Fields, coerce_text, format_field_value, parse_service_field, parse_time_field, pick_field
from .documents import Skipped, UnusableFile, read_document

_STARTS = ("started_at", "startedAt", "created_at", "start", "timestamp", "time")
_ENDS = ("resolved_at", "ended_at", "endedAt", "end")
_NAMES = ("name", "title", "summary", "description")
_HEALTHY = frozenset(("operational", "ok", "healthy", "up", "available", "none", ""))


def read_status(path: Path, skipped: Skipped) -> Iterable[ProviderIncident]:
    """Return the incidents on the status pages in a file. Raises UnusableFile."""
    document = read_document(path)
    pages = document if isinstance(document, list) else [document]
    return tuple(incident for page in pages for incident in _incidents(page, skipped))


def _incidents(page: JsonValue, skipped: Skipped) -> Iterator[ProviderIncident]:
    if not isinstance(page, dict):
        raise UnusableFile("line 1: this is not a JSON object; give a status page with its incidents")
    listed = page.get("incidents")
    provider = _provider(page)
    for place, each in enumerate(listed if isinstance(listed, list) else [page], 1):
        started_at = parse_time_field(pick_field(each, _STARTS)) if isinstance(each, dict) else None
        if not isinstance(each, dict) or started_at is None:
            skipped.skip(f"incident {place}", "it does not say when it started")
            continue
        name = _provider(each) or provider
        if not name:
            skipped.skip(f"incident {place}", f"the provider is {format_field_value(page.get('provider'))}")
            continue
        yield ProviderIncident(
            provider=name,
            summary=_told((coerce_text(pick_field(each, _NAMES)), *_updates(each))),
            impact=coerce_text(pick_field(each, ("impact", "severity", "status"))),
            endpoints=_endpoints(each) or _endpoints(page),
            started_at=started_at,
            ended_at=_read_end_time(each, started_at),
        )


def _told(said: Sequence[str]) -> str:
    """Join an incident's title and its updates into one summary."""
    title, *updates = (each.strip() for each in said)
    return ": ".join(filter(None, (title, " ".join(updates))))


def _provider(fields: Fields) -> str:
    given = pick_field(fields, ("provider", "vendor", "page"))
    return parse_service_field(pick_field(given, ("name", "id")) if isinstance(given, dict) else given) or ""


def _read_end_time(incident: Fields, started_at: datetime) -> datetime | None:
    ended_at = parse_time_field(pick_field(incident, _ENDS))
    return ended_at if ended_at is not None and ended_at >= started_at else None


def _updates(incident: Fields) -> Iterator[str]:
    updates = pick_field(incident, ("updates", "incident_updates"))
    for update in updates if isinstance(updates, list) else ():
        if isinstance(update, dict) and (said := coerce_text(pick_field(update, ("body", "message", "text")))):
            yield said


def _endpoints(fields: Fields) -> tuple[str, ...]:
    """Return the hosts and paths of the affected components."""
    found = []
    listed = pick_field(fields, ("components", "affected", "endpoints"))
    for each in listed if isinstance(listed, list) else ():
        if isinstance(each, str):
            found.append(coerce_text(each))
        elif isinstance(each, dict) and coerce_text(each.get("status")).strip().lower() not in _HEALTHY:
            found.append(coerce_text(pick_field(each, ("endpoint", "url", "host", "name"))))
    return tuple(dict.fromkeys(name for name in found if name))
