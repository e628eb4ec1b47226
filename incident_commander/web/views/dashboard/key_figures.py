"""The key figures of the last seven days with their trends. The Results page uses the same figures."""

from collections.abc import Mapping, Sequence
from datetime import datetime

from incident_commander.core.base import Value
from incident_commander.core.provenance import Figure
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import get_reader_zone
from incident_commander.incidents.impact.periods import parse_reporting_period
from incident_commander.incidents.impact.results import LedgerResults

from ..results import TrendRow, build_risk_trend_rows, build_trend_rows

DAYS = 7
WINDOW = f"{DAYS}d"
LABELS = {
    "mttr": ("MTTR", "From the start until resolved"),
    "handled": ("Incidents handled", "Resolved or closed"),
    "prevented": ("Prevented", "Predicted problems avoided"),
    "cost_avoided": ("Cost saved", "Compared with an engineer"),
    "efficiency": ("Fixed automatically", "Without a person's help"),
}
"""The name and the short definition of each figure, using the keys from incidents/impact/figures.py."""
_WITHOUT_DATA = {
    "mttr": "No outage has been resolved yet",
    "prevented": "No forecast has been scored yet",
}
"""Short texts that replace a figure's own note when the figure has no data."""


class KeyFigure(Value):
    """One key figure. It covers real incidents unless `practice` is set.

    Attributes:
        value: The formatted value, which is empty if there is no data.
        note: The change since the previous period, the reason why there is no data, or the short definition.
        meaning: The full definition.
        tone: The tone of the change, as in `TrendRow`.
        days: Each day's value as a percentage of the highest daily value, oldest first. A day without data is 0.
    """

    key: str
    label: str
    value: str = ""
    note: str = ""
    meaning: str = ""
    tone: str = "neutral"
    days: tuple[int, ...] = ()
    practice: bool = False


async def build_key_figures(
    results: LedgerResults,
    now: datetime,
    within: tuple[str, ...] | None = None,
    *,
    is_demo: bool = False,
    counts_risks: bool = True,
    shown: Sequence[KeyFigure] = (),
) -> tuple[KeyFigure, ...]:
    """Return the key figures for real or demo incidents. Real incidents can be limited to specific services.

    Until the durations are final, they keep the values that they have in `shown`, the figures that viewers see now.
    With `counts_risks`, the figure "Prevented" is about real risks as soon as one has been scored.
    """
    trend = await results.trend(parse_reporting_period(WINDOW, now, get_reader_zone()), now, within=within)
    rows = build_trend_rows(trend, is_demo=is_demo, at=now)
    counted = trend.results.practice if is_demo else trend.results.live
    has_data = counted.incidents > (counted.open if is_demo else 0)
    found = {key: _key_figure(key, rows, counted.figures, is_demo=is_demo, has_data=has_data) for key in LABELS}
    for each in shown:
        if each.value and each.practice == is_demo and rows[each.key].measuring:
            found[each.key] = each
    if counts_risks and (scored := build_risk_trend_rows(build_trend_rows(trend))):
        found["prevented"] = _build_prevented_figure(*scored)
    elif within is not None:
        found["prevented"] = KeyFigure(
            key="prevented", label=LABELS["prevented"][0], note="Not counted for single services"
        )
    return tuple(found.values())


def _key_figure(
    key: str, rows: Mapping[str, TrendRow], figures: Mapping[str, Figure], *, is_demo: bool, has_data: bool
) -> KeyFigure:
    name, definition = LABELS[key]
    source, label, kind = _mttr(figures) if key == "mttr" else (key, name, "outage")
    row = rows[source]
    figure = KeyFigure(key=key, label=label, note=definition, meaning=row.note, practice=is_demo and has_data)
    if row.measuring:
        return figure.updated({"note": row.note})
    if has_data and row.known:
        incidents = text.format_count(figures[source].sample_size, kind)
        note = _note(key, row, incidents, _describe_undetected_time(figures) if is_demo and key == "mttr" else "")
        return figure.updated({"value": row.text, "note": note, "tone": row.tone, "days": _bars(row.history)})
    if has_data and not is_demo:
        return figure.updated({"note": _WITHOUT_DATA.get(key, row.note.removesuffix("."))})
    return figure


def _build_prevented_figure(count: TrendRow, share: TrendRow) -> KeyFigure:
    note = f"Without action, {share.text} came true" if share.known else "Outages forecast and fixed in time"
    label, _ = LABELS["prevented"]
    return KeyFigure(key="prevented", label=label, value=f"{count.text} (estimated)", note=note, meaning=count.note)


def _mttr(figures: Mapping[str, Figure]) -> tuple[str, str, str]:
    """Return the key and the label of the MTTR to show, and the kind of incident that it counts.

    It counts only outages if there are any, because warnings often stay open for hours.
    """
    if "mttr_all" not in figures:
        return "mttr", "MTTR", "incident"
    if figures["mttr"].sample_size and not figures["mttr_all"].sample_size:
        return "mttr", "MTTR of minor incidents", "minor incident"
    return "mttr_all", "MTTR of outages", "outage"


def _describe_undetected_time(figures: Mapping[str, Figure]) -> str:
    """Say how much of the MTTR of demo incidents passed before the alert."""
    mttd = figures["mttd"]
    minutes = round((mttd.value or 0) / 60)
    is_comparable = mttd.sample_size == figures["mttr"].sample_size
    return f"including {text.format_duration(60 * minutes)} before the alert" if minutes and is_comparable else ""


def _note(key: str, row: TrendRow, incidents: str, remark: str) -> str:
    if key != "mttr":
        return f"{row.change} from the prior week" if row.change else LABELS[key][1]
    change = f"{row.change.lower()} week over week" if row.change else ""
    return f"{incidents}, {change or remark or 'from start to resolution'}"


def _bars(values: Sequence[float | None]) -> tuple[int, ...]:
    heights = [max(0, value or 0) for value in values]
    highest = max(heights, default=0) or 1
    return tuple(round(100 * height / highest) for height in heights)
