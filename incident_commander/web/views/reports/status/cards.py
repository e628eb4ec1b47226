"""Combines incidents into one card if they overlap in time and would look the same to the public."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ..public_incident import OpenPeriod, PublicIncident, PublicUpdate


class StatusCard(NamedTuple):
    """One entry on the status page, with the references of the incidents that it represents, oldest first."""

    incident: PublicIncident
    references: tuple[str, ...]


def build_status_cards(incidents: Iterable[PublicIncident]) -> list[StatusCard]:
    """Return the cards, newest first.

    An incident with published updates has its own card, because they may be untrue of the others.
    """
    groups: list[list[PublicIncident]] = []
    latest: dict[str, tuple[list[PublicIncident], OpenPeriod]] = {}
    for each in sorted(incidents, key=lambda each: (each.began_at, each.reference)):
        whole = OpenPeriod(start=each.began_at, end=each.ended_at)
        key = each.reference if each.messages else each.title
        group, covered = latest.get(key, ([], whole))
        joined = _union((covered, whole))
        if not group or len(joined) > 1:
            groups.append(group := [])
        group.append(each)
        latest[key] = group, joined[-1]
    return [StatusCard(_merge_incidents(group), tuple(each.reference for each in group)) for group in reversed(groups)]


def _merge_incidents(group: Sequence[PublicIncident]) -> PublicIncident:
    """Combine a group of incidents into one. The result is resolved only if every incident in the group is resolved."""
    if len(group) == 1:
        return group[0]
    updates: list[PublicUpdate] = []
    still_open = 0
    for update in sorted((update for each in group for update in each.updates), key=lambda update: update.at):
        was_open = still_open > 0
        still_open += {"investigating": 1, "recurred": 1, "resolved": -1}.get(update.step, 0)
        if was_open != (still_open > 0) or update.step in ("monitoring", "continuing"):
            updates.append(update)
    spans = _union(span for each in group for span in each.spans)
    return group[0].updated({"spans": tuple(spans), "updates": tuple(updates)})


def _union(spans: Iterable[OpenPeriod]) -> list[OpenPeriod]:
    united: list[OpenPeriod] = []
    for span in sorted(spans, key=lambda span: span.start):
        if not united or (united[-1].end is not None and united[-1].end < span.start):
            united.append(span)
        elif united[-1].end is not None:
            united[-1] = OpenPeriod(start=united[-1].start, end=span.end and max(span.end, united[-1].end))
    return united
