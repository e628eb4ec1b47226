"""Computes the metrics of a set of incidents. The pages, the API, /metrics, CloudWatch and reports all use them.

`core/times.py` defines the start and end of each duration.
"""

from collections.abc import Callable, Iterable, Sequence
from datetime import datetime
from decimal import Decimal
from functools import partial
from statistics import fmean
from typing import NamedTuple

from incident_commander.core.diagnosis.risk import RiskScore
from incident_commander.core.impact import DEFAULT_SOURCE
from incident_commander.core.provenance import Figure, Provenance
from incident_commander.core.texts.wording import format_count, join_sentences
from incident_commander.core.times import MEANINGS, TO_ACKNOWLEDGE, TO_DETECT, TO_RESOLVE

from .facts import Amounts, Bounds, IncidentFacts

LIVE = Provenance(kind="live", source="local", reason="computed from the ledger's real incidents")
SIMULATED = Provenance(kind="simulated", source="practice company", reason="computed from the ledger's demo incidents")
_SEVERITIES = {"incident": " of any severity", "outage": " of high or critical severity"}
_OF_OUTAGES = ("recovery", "mttr_all")
DURATIONS: dict[str, Callable[[IncidentFacts], float | None]] = {
    "recovery": lambda facts: facts.recovery_seconds if facts.is_outage else None,
    "mttd": lambda facts: facts.seconds_until(facts.opened_at) if facts.onset_known else None,
    "mtta": lambda facts: facts.acknowledge_seconds,
    "mttr": lambda facts: facts.resolution_seconds,
    "mttr_all": lambda facts: facts.resolution_seconds if facts.is_outage else None,
    "time_to_person": lambda facts: facts.escalation_seconds,
}
"""The seconds that an incident adds to each mean duration, by the figure's key. None means that it does not count."""


def compute_incident_figures(
    incidents: Sequence[IncidentFacts], *, is_demo: bool, amounts: Amounts = "measured"
) -> dict[str, Figure]:
    """Compute the figures for a list of incidents, which must not mix real and demo incidents.

    By default, `amounts` includes only the costs that are suitable for display.
    """
    provenance = SIMULATED if is_demo else LIVE
    genuine = [each for each in incidents if each.ending == "outage"]
    dismissed = [facts for facts in incidents if facts.ending == "no_outage"]
    found = _durations(genuine, dismissed, provenance) | _counts(incidents, provenance)
    if is_demo:
        del found["mtbf"], found["mttr_all"]  # each run is a world of its own, and ends when a person is called
        return found | _demo_money(genuine)
    return found | _real_money(genuine, amounts)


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
    """The seconds behind a mean duration, and sentences about the incidents that it does or does not include."""

    seconds: Sequence[float]
    caveat: str = ""


def _measure(key: str, incidents: Sequence[IncidentFacts], dismissed: Sequence[IncidentFacts]) -> _Measured:
    measure = DURATIONS[key]
    caveat = describe_dismissed(sum(measure(facts) is not None for facts in dismissed))
    if key == "mtta" and (withheld := sum(facts.was_unpaged for facts in incidents if facts.acknowledged_at)):
        caveat = join_sentences(caveat, f"It leaves out {format_count(withheld, 'incident')} from trial mode.")
    if key in _OF_OUTAGES:
        cleared = sum(facts.has_cleared_by_itself and measure(facts) is not None for facts in incidents)
        caveat = f"This includes {cleared:,} that cleared without a fix." if cleared else ""
    return _Measured([seconds for seconds in map(measure, incidents) if seconds is not None], caveat)


def _durations(
    incidents: Sequence[IncidentFacts], dismissed: Sequence[IncidentFacts], provenance: Provenance
) -> dict[str, Figure]:
    def mean(name: str, measured: _Measured, meaning: str, missing: str, of: str = "incident") -> Figure:
        seconds = measured.seconds
        counted = f"Mean time {meaning} ({format_count(len(seconds), of)}{_SEVERITIES.get(of, '')})."
        detail = join_sentences(counted if seconds else missing, measured.caveat)
        # Rounding to less than the clock's precision could change the whole seconds that a page shows.
        value = round(fmean(seconds), 6) if seconds else None
        return Figure(
            name=name, value=value, unit="seconds", provenance=provenance, detail=detail, sample_size=len(seconds)
        )

    measure = partial(_measure, incidents=incidents, dismissed=dismissed)

    return {
        "recovery": mean(
            "alert to recovery",
            measure("recovery"),
            "from the first alert until the symptoms ended",
            "No outage has a known time of recovery.",
            "outage",
        ),
        "mttd": mean("MTTD", measure("mttd"), MEANINGS[TO_DETECT], "No problem has been detected."),
        "mtta": mean("MTTA", measure("mtta"), MEANINGS[TO_ACKNOWLEDGE], "No incident has been acknowledged."),
        "mttr": mean("MTTR", measure("mttr"), MEANINGS[TO_RESOLVE], "No incident has been resolved."),
        "mttr_all": mean(
            "MTTR of outages",
            measure("mttr_all"),
            MEANINGS[TO_RESOLVE],
            "No incident of high or critical severity has been resolved.",
            "outage",
        ),
        "time_to_person": mean(
            "escalation response time",
            measure("time_to_person"),
            "from the agents' request for help until a person responded",
            "No response to an escalation has been recorded yet."
            if any(each.asked_at for each in incidents)
            else "The agents have not asked for help.",
        ),
        "mtbf": mean(
            "MTBF",
            _Measured(_pauses([each for each in incidents if each.is_outage])),
            "from the end of one outage to the start of the next",
            "At least two separate outages are needed to calculate this.",
            "interval",
        ),
    }


def _pauses(outages: Sequence[IncidentFacts]) -> list[float]:
    """Return the lengths of the gaps between outages."""
    pauses: list[float] = []
    busy_until: datetime | None = None
    for each in sorted(outages, key=lambda each: each.began_at):
        if busy_until is not None and each.began_at > busy_until:
            pauses.append((each.began_at - busy_until).total_seconds())
        if each.ended_at is None:
            break
        busy_until = max(busy_until or each.ended_at, each.ended_at)
    return pauses


def _counts(incidents: Sequence[IncidentFacts], provenance: Provenance) -> dict[str, Figure]:
    def figure(name: str, value: float | None, unit: str, detail: str) -> Figure:
        return Figure(name=name, value=value, unit=unit, provenance=provenance, detail=detail)

    ended = sum(each.ended_at is not None for each in incidents)
    alone = sum(each.resolved and not each.by_people for each in incidents)
    scored = [each.scored for each in incidents if each.scored is not None]
    averted = sum(each.ended_at <= by for each in incidents if each.resolved and each.ended_at for by in each.averted)
    alerts = sum(max(1, each.alerts) for each in incidents)
    return {
        "handled": figure("incidents handled", ended, "count", f"Still open: {len(incidents) - ended:,}."),
        "efficiency": figure(
            "efficiency",
            alone / ended if ended else None,
            "ratio",
            f"Fixed automatically: {alone:,} of {ended:,}." if ended else "No incident has ended.",
        ),
        "prevented": figure(
            "prevented",
            averted if scored else None,
            "count",
            f"Predicted problems that were avoided: {averted:,} of {sum(scored):,}."
            if scored
            else "No forecast of a risk has been scored yet.",
        ),
        "noise_reduction": figure(
            "alert noise reduction",
            1 - len(incidents) / alerts if alerts else None,
            "ratio",
            f"{format_count(alerts, 'alert')} became {format_count(len(incidents), 'incident')}."
            if alerts
            else "No alert has been received.",
        ),
    }


def _demo_money(incidents: Sequence[IncidentFacts]) -> dict[str, Figure]:
    compared = format_count(sum(each.cost_usd is not None for each in incidents), "demo incident")
    cost, saved = f"Simulated cost of {compared}.", f"Compared with a simulated engineer in {compared}."
    return {
        "cost": build_money_figure(
            "cost of incidents", sum_known_amounts(each.cost_usd for each in incidents), SIMULATED, cost
        ),
        "cost_avoided": build_money_figure(
            "cost saved", sum_known_amounts(each.avoided_usd for each in incidents), SIMULATED, saved
        ),
    }


def _real_money(incidents: Sequence[IncidentFacts], amounts: Amounts) -> dict[str, Figure]:
    priced = [each for each in incidents if each.cost(amounts)]
    by_default = sum(each.default_prices for each in priced)
    sources = ("cost file",) * (by_default < len(priced)) + (DEFAULT_SOURCE,) * (by_default > 0)
    assumed = Provenance(kind="assumed", source=" and ".join(sources) or "no prices used")
    cost = saved = _why_no_cost(incidents)
    fixed = sum(each.avoided_usd is not None for each in priced)
    if priced:
        caveat = (
            f" This is an estimate: industry default prices were used for {format_count(by_default, 'incident')}."
            if by_default
            else ""
        )
        cost = f"Covers {len(priced):,} of {format_count(len(incidents), 'incident')}.{caveat}"
        saved = f"Estimated for {format_count(fixed, 'incident')}, compared with an engineer's assumed response time."
        saved = saved if fixed else "No incident with a known cost was fixed automatically."
    spent = [each.ai_usd for each in incidents if each.ai_usd is not None]
    ai = Decimal(str(round(sum(spent), 6)))
    on = f"Spent on AI services for {format_count(len(spent), 'incident')}." if spent else "No incident has ended."
    return {
        "cost": build_money_figure(
            "cost of incidents", sum_known_amounts(each.cost(amounts) for each in priced), assumed, cost
        ),
        "cost_avoided": build_money_figure(
            "cost saved", sum_known_amounts(each.avoided_usd for each in priced), assumed, saved
        ),
        "ai_spend": build_money_figure("AI spend", Bounds(ai, ai) if spent else None, LIVE, on),
    }


def _why_no_cost(incidents: Sequence[IncidentFacts]) -> str:
    if not any(each.ended_at for each in incidents):
        return "No incident has ended."
    return "No prices are set." if any(each.cost("estimated") for each in incidents) else "Impact was not measured."
