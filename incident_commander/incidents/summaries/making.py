"""Makes the summary of a case, and keeps in it what an earlier summary showed of the fault."""

from collections.abc import Iterator, Sequence
from datetime import timedelta

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.diagnosis.telemetry_summary import Item, ServiceSummary, TelemetrySummary
from incident_commander.core.marks import has_kind, mark_text
from incident_commander.core.telemetry import Window
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.diagnosis import find_first_alert_times

from .content.clues import rank_clues
from .content.summarising import MAX_SERVICES, sort_summary_items, summarise_telemetry
from .content.weights import SLIGHT_WEIGHT

MAX_KEPT_ITEMS = 100
"""The number of abnormal items that are kept from earlier summaries although they are no longer abnormal."""
MAX_WINDOW = timedelta(hours=24)
MAX_RECORDED_ITEMS = 60
_NO_LONGER = mark_text("outdated", "At an earlier check: ")


def summarise_case(
    case: Case, diagnosis: Diagnosis | None, earlier: TelemetrySummary | None = None
) -> TelemetrySummary:
    """Summarise a case. This runs in a worker process.

    Args:
        earlier: The incident's previous summary. What it showed of the fault is kept.
    """
    summary = summarise_telemetry(case.observations, find_first_alert_times(case), diagnosis)
    return summary if earlier is None or earlier.is_partial else with_earlier(summary, earlier, diagnosis)


def with_earlier(summary: TelemetrySummary, earlier: TelemetrySummary, diagnosis: Diagnosis | None) -> TelemetrySummary:
    """Add what an earlier summary showed of the fault.

    A later reading may lack it because the service has recovered, a source returns only its newest lines or is down,
    or the window has moved on to a new burst of alerts.
    """
    present = {each.id: each for each in summary.items}
    faded = [each for each in earlier.items if _has_faded(each, present.get(each.id))][:MAX_KEPT_ITEMS]
    if not faded:
        return summary
    is_same_burst = summary.window.start <= earlier.onset
    kept = {each.id: _kept(each, present.get(each.id), is_same_burst=is_same_burst) for each in faded}
    items = sort_summary_items(*(present | kept).values())
    start = max(min(summary.window.start, earlier.window.start), summary.window.end - MAX_WINDOW)
    has_lost_alerts = any(_is_of_alert(each) for each in faded)
    return summary.updated(
        {
            "window": Window(start=start, end=summary.window.end),
            "onset": earlier.onset if is_same_burst and has_lost_alerts else summary.onset,
            "items": items,
            "clues": tuple(each.id for each in rank_clues(items, diagnosis)),
            "services": tuple(_services(summary.services, earlier.services, faded))[:MAX_SERVICES],
        }
    )


def trim_summary_for_recording(summary: TelemetrySummary) -> TelemetrySummary:
    """Return a summary with only its clues and its most telling items, so that a recording stays small."""
    items = (each for place, each in enumerate(summary.items) if place < MAX_RECORDED_ITEMS or each.id in summary.clues)
    return summary.updated({"items": tuple(items)})


def _is_of_alert(item: Item) -> bool:
    return item.kind == "metric" and bool(item.alert)


def _has_faded(then: Item, now: Item | None) -> bool:
    """Return whether an item showed the fault, and is now missing or has lost most of its weight."""
    if now is None:
        return then.weight > SLIGHT_WEIGHT or _is_of_alert(then)
    return then.weight > max(SLIGHT_WEIGHT, 2 * now.weight)


def _kept(then: Item, now: Item | None, *, is_same_burst: bool) -> Item:
    """Return an item as it was. A metric's plot goes on to the present, if it still includes the fault."""
    if then.kind == "fact" and now is None and not has_kind(then.text, "outdated"):
        return then.updated({"text": _NO_LONGER + then.text})
    if then.kind == "metric" and now is not None and now.kind == "metric" and is_same_burst:
        return then.updated({"trace": now.trace, "link": now.link})
    return then


def _services(
    now: Sequence[ServiceSummary], then: Sequence[ServiceSummary], faded: Sequence[Item]
) -> Iterator[ServiceSummary]:
    """Yield the states of the services. One that was abnormal stays so while it has an item that shows why."""
    named = {name for each in faded for name in (each.service, each.about)}
    earlier = {each.name: each for each in then if each.name in named}
    present = {each.name for each in now}
    yield from (each for each in earlier.values() if each.name not in present)
    for each in now:
        was_abnormal = each.name in earlier and earlier[each.name].state == "abnormal"
        yield each.updated({"state": "abnormal"}) if was_abnormal else each
