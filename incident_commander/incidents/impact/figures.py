"""Computes the metrics of a set of incidents. The pages, the API, /metrics, CloudWatch and reports all use them.

`core/times.py` defines the start and end of each duration.
"""

from collections.abc import Iterable
from decimal import Decimal
from functools import partial
from operator import itemgetter
from typing import NamedTuple

from incident_commander.core.diagnosis.risk import RiskScore
from incident_commander.core.impact import DEFAULT_SOURCE
from incident_commander.core.provenance import Figure, Provenance
from incident_commander.core.texts.wording import format_count, join_sentences
from incident_commander.core.times import MEANINGS, TO_ACKNOWLEDGE, TO_DETECT, TO_RESOLVE

from .facts import Amounts, Bounds
from .totals import MICROSECONDS_PER_SECOND, DurationTotal, IncidentCounts, IncidentTotals, MoneyTotal

LIVE = Provenance(kind="live", source="local", reason="computed from the ledger's real incidents")
SIMULATED = Provenance(kind="simulated", source="practice company", reason="computed from the ledger's demo incidents")
_SEVERITIES = {"incident": " of any severity", "outage": " of high or critical severity"}
_OF_OUTAGES = ("recovery", "mttr_all")


def compute_incident_figures(
    totals: IncidentTotals, *, is_demo: bool, amounts: Amounts = "measured"
) -> dict[str, Figure]:
    """Compute the figures of some real incidents, or of some demo incidents.

    By default, `amounts` includes only the costs that are suitable for display.
    """
    provenance = SIMULATED if is_demo else LIVE
    figures = _durations(totals, provenance) | _counts(totals.counts, provenance)
    if is_demo:
        del figures["mtbf"], figures["mttr_all"]  # each run is a world of its own, and ends when a person is called
        return figures | _demo_money(totals.money.get("all", MoneyTotal()))
    return figures | _real_money(totals, amounts)


def compute_risk_figures(score: RiskScore) -> dict[str, Figure]:
    """Return the figures of the forecasts that were scored. There are none until one is prevented or left alone."""
    if not (score.prevented or score.unattended):
        return {}
    provenance = Provenance(kind="live", source="local", reason="computed from the scored forecasts of risks")
    checked = (
        f"When nobody acted, {score.came_true:,} of {format_count(score.unattended, 'warning')} came true."
        if score.unattended
        else "No warning has been left without action yet."
    )
    estimate = f"This is an estimate: an outage was forecast, a fix followed, and the outage did not happen. {checked}"
    share = score.came_true / score.unattended if score.unattended else None
    return {
        "prevented": Figure(
            name="prevented (estimated)", value=score.prevented, unit="count", provenance=provenance, detail=estimate
        ),
        "came_true": Figure(
            name="warnings that came true", value=share, unit="ratio", provenance=provenance, detail=checked
        ),
    }


def sum_known_amounts(amounts: Iterable[Bounds | None]) -> Bounds | None:
    """Return the sum of the known amounts, or None if no amount is known."""
    known = [each for each in amounts if each is not None]
    return Bounds(sum((b.low for b in known), Decimal(0)), sum((b.high for b in known), Decimal(0))) if known else None


def build_money_figure(name: str, amount: Bounds | None, provenance: Provenance, detail: str) -> Figure:
    """Return an amount in USD as a figure."""
    low, high = (float(round(amount.low, 2)), float(round(amount.high, 2))) if amount else (None, None)
    return Figure(name=name, value=low, high=high, unit="USD", provenance=provenance, detail=detail)


def describe_dismissed(count: int) -> str:
    """Return the sentence that says how many incidents a mean duration leaves out. It is empty if there are none."""
    if count == 1:
        return "1 false alarm or duplicate is left out."
    return f"{count:,} false alarms or duplicates are left out." if count else ""


class _Measured(NamedTuple):
    """The total behind a mean duration, and sentences about the incidents that it does or does not include."""

    samples: int
    microseconds: int
    caveat: str = ""


def _measure(key: str, totals: IncidentTotals) -> _Measured:
    total = totals.durations.get(key, DurationTotal())
    caveat = describe_dismissed(total.dismissed)
    if key == "mtta" and (withheld := totals.counts.withheld):
        caveat = join_sentences(caveat, f"It leaves out {format_count(withheld, 'incident')} from trial mode.")
    if key in _OF_OUTAGES:
        caveat = f"This includes {total.cleared:,} that cleared without a fix." if total.cleared else ""
    return _Measured(total.incidents, total.microseconds, caveat)


def _durations(totals: IncidentTotals, provenance: Provenance) -> dict[str, Figure]:
    def mean(name: str, measured: _Measured, meaning: str, missing: str, of: str = "incident") -> Figure:
        count = measured.samples
        counted = f"Mean time {meaning} ({format_count(count, of)}{_SEVERITIES.get(of, '')})."
        detail = join_sentences(counted if count else missing, measured.caveat)
        # Rounding to less than the clock's precision could change the whole seconds that a page shows.
        value = round(measured.microseconds / (count * MICROSECONDS_PER_SECOND), 6) if count else None
        return Figure(name=name, value=value, unit="seconds", provenance=provenance, detail=detail, sample_size=count)

    measure = partial(_measure, totals=totals)

    return {
        "recovery": mean(
            "alert to recovery",
            measure("recovery"),
            "from the first alert until the symptoms ended",
            "No outage has a known time of recovery.",
            "outage",
        ),
        "mttd": mean("MTTD", measure("mttd"), MEANINGS[TO_DETECT], "No incident has a known time to detect."),
        "mtta": mean("MTTA", measure("mtta"), MEANINGS[TO_ACKNOWLEDGE], "No incident has been acknowledged."),
        "mttr": mean("MTTR", measure("mttr"), MEANINGS[TO_RESOLVE], "No incident has been resolved."),
        "mttr_all": mean(
            "MTTR of outages",
            measure("mttr_all"),
            MEANINGS[TO_RESOLVE],
            "No outage has been resolved.",
            "outage",
        ),
        "time_to_person": mean(
            "escalation response time",
            measure("time_to_person"),
            "from the agents' request for help until a person responded",
            "No response to an escalation has been recorded yet."
            if totals.counts.asked
            else "The agents have not asked for help.",
        ),
        "mtbf": mean(
            "MTBF",
            _measure_pauses(totals.outages),
            "from the end of one outage to the start of the next",
            "At least two separate outages are needed to calculate this.",
            "interval",
        ),
    }


def _measure_pauses(outages: Iterable[tuple[int, int | None]]) -> _Measured:
    """Return the total of the gaps between outages."""
    pauses: list[int] = []
    busy_until: int | None = None
    for start, end in sorted(outages, key=itemgetter(0)):
        if busy_until is not None and start > busy_until:
            pauses.append(start - busy_until)
        if end is None:
            break
        busy_until = max(busy_until or end, end)
    return _Measured(len(pauses), sum(pauses))


def _counts(counts: IncidentCounts, provenance: Provenance) -> dict[str, Figure]:
    def figure(name: str, value: float | None, unit: str, detail: str) -> Figure:
        return Figure(name=name, value=value, unit=unit, provenance=provenance, detail=detail)

    incidents, ended, alerts = counts.incidents, counts.ended, counts.alerts
    return {
        "handled": figure("incidents handled", ended, "count", f"Still open: {incidents - ended:,}."),
        "efficiency": figure(
            "efficiency",
            counts.fixed_alone / ended if ended else None,
            "ratio",
            f"Fixed automatically: {counts.fixed_alone:,} of {ended:,}." if ended else "No incident has ended.",
        ),
        "prevented": figure(
            "prevented",
            counts.averted if counts.scored else None,
            "count",
            f"Predicted problems that were avoided: {counts.averted:,} of {counts.predictions:,}."
            if counts.scored
            else "No forecast of a risk has been scored yet.",
        ),
        "noise_reduction": figure(
            "alert noise reduction",
            1 - incidents / alerts if alerts else None,
            "ratio",
            f"{format_count(alerts, 'alert')} became {format_count(incidents, 'incident')}."
            if alerts
            else "No alert has been received.",
        ),
    }


def _demo_money(money: MoneyTotal) -> dict[str, Figure]:
    compared = format_count(money.priced, "demo incident")
    cost, saved = f"Simulated cost of {compared}.", f"Compared with a simulated engineer in {compared}."
    return _build_cost_figures(money, SIMULATED, cost, saved)


def _real_money(totals: IncidentTotals, amounts: Amounts) -> dict[str, Figure]:
    counts, money = totals.counts, totals.money.get(amounts, MoneyTotal())
    sources = ("cost file",) * (money.by_default < money.priced) + (DEFAULT_SOURCE,) * (money.by_default > 0)
    assumed = Provenance(kind="assumed", source=" and ".join(sources) or "no prices used")
    cost = saved = _why_no_cost(totals)
    if money.priced:
        by_default, fixed = format_count(money.by_default, "incident"), format_count(money.saving, "incident")
        caveat = (
            f" This is an estimate: industry default prices were used for {by_default}." if money.by_default else ""
        )
        cost = f"Covers {money.priced:,} of {format_count(counts.genuine, 'incident')}.{caveat}"
        saved = f"Estimated for {fixed}, compared with an engineer's assumed response time."
        saved = saved if money.saving else "No incident with a known cost was fixed automatically."
    ai = build_money_figure("AI spend", None, LIVE, "No incident has ended.")
    if counts.with_ai:
        spent, on = round(counts.ai_usd, 6), f"Spent on AI services for {format_count(counts.with_ai, 'incident')}."
        ai = build_money_figure("AI spend", Bounds(spent, spent), LIVE, on)
    return _build_cost_figures(money, assumed, cost, saved) | {"ai_spend": ai}


def _build_cost_figures(
    money: MoneyTotal, provenance: Provenance, cost_detail: str, saved_detail: str
) -> dict[str, Figure]:
    cost = Bounds(money.cost_low, money.cost_high) if money.priced else None
    saved = Bounds(money.saved_low, money.saved_high) if money.saving else None
    return {
        "cost": build_money_figure("cost of incidents", cost, provenance, cost_detail),
        "cost_avoided": build_money_figure("cost saved", saved, provenance, saved_detail),
    }


def _why_no_cost(totals: IncidentTotals) -> str:
    if not totals.counts.genuine_ended:
        return "No incident has ended."
    return "No prices are set." if totals.money["estimated"].priced else "Impact was not measured."
