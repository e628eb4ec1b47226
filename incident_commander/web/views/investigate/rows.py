"""Turns the items of a summary into the rows of the Investigate tab."""

import re

from incident_commander.core.base import Value, get_utc_now
from incident_commander.core.diagnosis.telemetry_summary import (
    EventItem,
    EventKind,
    FactItem,
    FactOrigin,
    Item,
    LogItem,
    MetricItem,
)
from incident_commander.core.telemetry import Window
from incident_commander.core.texts import wording as text

from ..local_times import Verbatim, localise_text_times
from .axis import Axis
from .excerpts import extract_log_excerpt, shorten_long_words
from .filtering import compare_with_baseline, count_lines_in_range, select_best_log_line
from .plots import Plot, draw_bar_plot, draw_line_plot, find_overlapping_buckets, format_line_count, format_plot_value
from .selection import InvestigateSelection
from .unread import UnreadStretch, find_unread_stretches

EVENT_NAMES: dict[EventKind, str] = {
    "deploy": "Deployment",
    "commit": "Commit",
    "flag": "Feature flag",
    "config": "Configuration",
    "scaling": "Scaling",
    "restart": "Restart",
    "host": "Host change",
}
ORIGIN_NAMES: dict[FactOrigin, str] = {
    "cluster": "Kubernetes",
    "account": "AWS",
    "host": "Host",
    "traces": "Traces",
    "provider": "Provider",
    "alerts": "Alert",
}
_ERROR_LEVELS = ("error", "fatal", "critical")
_LEVEL_NAMES = {"warn": "warning", "warning": "warning", **dict.fromkeys(_ERROR_LEVELS, "error")}
_LABELS = re.compile(r"\{| on ")
"""Where the labels or the instance begin in the name of a series."""
_MAX_QUOTED_CHARACTERS = 260
"""The length of the line that a closed row quotes. The open row has the whole line."""


class LineRow(Value):
    """A real log line and its time."""

    at: str
    text: Verbatim


class ItemRow(Value):
    """One metric, log pattern, event or fact.

    Attributes:
        tone: `alert`, `bad`, `changed`, `event` or `normal`, which sets the colour of its plot and its badge.
        badge: What kind of row it is, such as `New` or `Deployment`.
        title: The name of a metric, or the text of an event or a fact.
        labels: The labels that distinguish an alert from others of the same name.
        figures: Its values or counts before and since the onset, or those for the selected time range.
        began: The time at which it happened or began to be abnormal. `at` is that time's place on the axis, in percent.
        unread: The parts of the axis for which it was not read.
        quote: The log line that is shown while the row is closed.
        notes, template, lines: What is shown when the row is opened.
        href, service_href: The addresses that link to this item, and that select its service.
        link: The URL of its query in the source's own interface.
        add_href: The address that adds a metric to the plots, or removes it if `is_added`. It may be empty.
    """

    id: str = ""
    kind: str = ""
    tone: str = "normal"
    service: str = ""
    badge: str = ""
    title: Verbatim = ""
    labels: Verbatim = ""
    figures: str = ""
    began: str = ""
    at: float = -1
    plot: Plot = Plot()
    unread: tuple[UnreadStretch, ...] = ()
    quote: Verbatim = ""
    notes: tuple[str, ...] = ()
    template: Verbatim = ""
    lines: tuple[LineRow, ...] = ()
    href: str = ""
    service_href: str = ""
    link: str = ""
    source: str = ""
    add_href: str = ""
    is_added: bool = False


def build_item_row(item: Item, axis: Axis, selection: InvestigateSelection, collected: Window) -> ItemRow:
    """Return the row of an item, drawn on the axis. `collected` is the window of its summary."""
    row = ItemRow(
        id=item.id,
        kind=item.kind,
        service=item.service or "",
        began=axis.clock(item.began) if item.began else "",
        at=axis.percent(item.began.timestamp()) if item.began else -1,
        unread=find_unread_stretches(item, axis, collected),
        notes=(f"This points at {item.about}.",) if item.about and item.about != item.service else (),
        href=selection.href(item=item.id),
        service_href=selection.href(service=item.service)
        if item.service and not selection.is_service(item.service)
        else "",
        link=item.link if item.link.startswith(("https://", "http://")) else "",
        source=item.source,
    )
    match item.kind:
        case "metric":
            return _metric_row(row, item, axis, selection)
        case "log":
            return _log_row(row, item, axis, selection)
        case "event":
            return _event_row(row, item)
        case "fact":
            return _fact_row(row, item)


def convert_to_alert_row(row: ItemRow, item: MetricItem, labels: str, *, repeats_name: bool) -> ItemRow:
    """Turn a metric's row into that of an alert. `repeats_name` says whether the row above is about the same rule."""
    badge = "Alert" if item.alert in item.name else item.alert
    title = shorten_metric_name(item) if labels else shorten_long_words(item.name)
    if repeats_name and labels:
        badge, title = "Same alert", ""
    return row.updated(
        {
            "tone": "alert",
            "badge": badge,
            "title": title,
            "labels": labels,
            "plot": row.plot.updated({"area": ""}),  # a red area would also cover the time before the alert
            "notes": row.notes if title == item.name else (item.name, *row.notes),
        }
    )


def shorten_metric_name(item: MetricItem) -> str:
    """Return the name of a metric without its labels and its instance."""
    return _LABELS.split(item.name, maxsplit=1)[0]


def format_item_meaning(item: MetricItem | LogItem) -> str:
    """Return an item's meaning with a capital letter, unless it begins with the name of a service."""
    begins_with_name = item.meaning.startswith(tuple(filter(None, (item.service, item.about))))
    return item.meaning if begins_with_name else item.meaning[:1].upper() + item.meaning[1:]


def _metric_row(row: ItemRow, item: MetricItem, axis: Axis, selection: InvestigateSelection) -> ItemRow:
    is_added, tone = item.id in selection.added, "changed" if item.weight else "normal"
    plot = draw_line_plot(item.trace, axis, item.threshold, is_abnormal=item.weight > 0)
    figures = _metric_figures(item, axis)
    if item.threshold is not None:
        figures += f", threshold {format_plot_value(item.threshold, item.trace.unit)}"
    can_be_added = is_added or (selection.metric_search and not item.alert)
    return row.updated(
        {
            "tone": tone,
            "title": item.name,
            "figures": figures,
            "plot": plot,
            "notes": tuple(
                filter(None, (text.add_full_stop(format_item_meaning(item)), item.help, plot.label, *row.notes))
            ),
            "add_href": selection.build_toggle_href("metric", item.id) if can_be_added else "",
            "is_added": is_added,
        }
    )


def _metric_figures(item: MetricItem, axis: Axis) -> str:
    before, since = item.before, item.since
    if axis.is_selected and (comparison := compare_with_baseline(item, axis)) and comparison.differs:
        before, since = (format_plot_value(each, item.trace.unit) for each in (comparison.before, comparison.during))
    return before if before == since else f"{before or 'no data'} → {since or 'no data'}"


def _log_row(row: ItemRow, item: LogItem, axis: Axis, selection: InvestigateSelection) -> ItemRow:
    search = selection.log_search or ("" if selection.includes_service_of(item) else selection.service)
    line = select_best_log_line(item, axis, search)
    tone = "bad" if item.level.lower() in _ERROR_LEVELS else "changed"
    notes = [text.add_full_stop(format_item_meaning(item)), _totals(item), *row.notes]
    if item.is_sampled:
        notes.append("The source may have more of these lines than were read.")
    return row.updated(
        {
            "tone": "normal" if item.trend == "usual" else tone,
            "badge": _log_badge(item),
            "figures": _log_figures(item, axis),
            "plot": draw_bar_plot(item.counts, axis, is_sampled=item.is_sampled) if item.counts else Plot(),
            "quote": extract_log_excerpt(line.text if line else item.template, _MAX_QUOTED_CHARACTERS, search),
            "notes": tuple(filter(None, notes)),
            "template": item.template if "<*>" in item.template or not item.lines else "",
            "lines": tuple(LineRow(at=axis.clock(each.at), text=each.text) for each in item.lines),
        }
    )


def _log_badge(item: LogItem) -> str:
    level = _LEVEL_NAMES.get(item.level.lower(), "")
    if item.trend != "usual":
        return f"{item.trend.capitalize()} {level}".strip()
    if item.before is None:  # it is not known whether the lines are new
        return level.capitalize()
    return f"{level.capitalize()}, not new" if level else "Not new"


def _log_figures(item: LogItem, axis: Axis) -> str:
    if axis.is_selected and item.counts and not find_overlapping_buckets(item.counts, axis):
        return "not read in this range"
    if axis.is_selected and (count := count_lines_in_range(item, axis)) is not None:
        return f"{format_line_count(count, item.is_sampled)} in this range"
    if item.trend == "rising":
        return f"{format_line_count(item.since, item.is_sampled)} since the problem began"
    return format_line_count((item.before or 0) + item.since, item.is_sampled)


def _totals(item: LogItem) -> str:
    since = f"Since the problem began: {format_line_count(item.since, item.is_sampled)}."
    if item.before is None:
        return f"{since} No earlier logs were collected for comparison, so these lines may be normal."
    return f"Before the problem: {format_line_count(item.before, item.is_sampled)}. {since}"


def _event_row(row: ItemRow, item: EventItem) -> ItemRow:
    reference = (f"Reference: {item.reference}",) if item.reference else ()
    return row.updated(
        {"tone": "event", "badge": EVENT_NAMES[item.event], "title": item.text, "notes": (*reference, *row.notes)}
    )


def _fact_row(row: ItemRow, item: FactItem) -> ItemRow:
    title = localise_text_times(item.text, item.began or get_utc_now())
    return row.updated({"tone": "changed", "badge": ORIGIN_NAMES[item.origin], "title": title})
