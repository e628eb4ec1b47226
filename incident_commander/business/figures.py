"""Computes the metrics of some incidents. Pages, the API, /metrics, CloudWatch and reports all show these figures.

Durations run from the beginning of an incident: the onset of the trouble where that is known, else its first alert.
"""

from collections.abc import Iterable, Sequence
from datetime import datetime
from decimal import Decimal
from statistics import fmean

from ..domain.provenance import Figure, Provenance
from ..domain.texts.wording import counted
from .facts import Bounds, Facts

LIVE = Provenance(kind="live", source="local", reason="computed from the ledger's real incidents")
SIMULATED = Provenance(
    kind="simulated", source="practice company", reason="computed from the ledger's practice incidents"
)


def figures(incidents: Sequence[Facts], *, practice: bool) -> dict[str, Figure]:
    """Return the figures by their keys, of only real or only practice incidents."""
    provenance = SIMULATED if practice else LIVE
    outages = [each for each in incidents if each.ending == "outage"]
    found = _durations(outages, provenance) | _counts(incidents, provenance)
    if practice:
        del found["mtbf"], found["mttr_all"]  # each run is a world of its own, and ends when a person is called
        return found | _practice_money(outages)
    return found | _real_money(incidents)


def total(amounts: Iterable[Bounds | None]) -> Bounds | None:
    """Return the sum of the amounts that are known; None if none is."""
    known = [each for each in amounts if each is not None]
    return Bounds(sum((b.low for b in known), Decimal(0)), sum((b.high for b in known), Decimal(0))) if known else None


def money(name: str, amount: Bounds | None, provenance: Provenance, detail: str) -> Figure:
    """Return an amount in USD as a figure."""
    low, high = (float(round(amount.low, 2)), float(round(amount.high, 2))) if amount else (None, None)
    return Figure(name=name, value=low, high=high, unit="USD", provenance=provenance, detail=detail)


def _durations(outages: Sequence[Facts], provenance: Provenance) -> dict[str, Figure]:
    def mean(name: str, seconds: Sequence[float], meaning: str, missing: str) -> Figure:
        detail = f"{meaning}; mean of {len(seconds):,}" if seconds else missing
        value = round(fmean(seconds), 3) if seconds else None
        return Figure(name=name, value=value, unit="seconds", provenance=provenance, detail=detail)

    detected = [each.seconds_until(each.opened_at) for each in outages if each.onset_known]
    worked = [each.seconds_until(each.worked_at) for each in outages if each.worked_at and each.onset_known]
    ended = [(each, each.seconds_until(each.ended_at)) for each in outages if each.ended_at]
    asked = [(each.asked_at, each.answered_at) for each in outages if each.asked_at]
    waited = [max(0.0, (answered - since).total_seconds()) for since, answered in asked if answered]
    unanswered = f", without {len(asked) - len(waited):,} that nobody answered" if len(waited) < len(asked) else ""
    return {
        "mttd": mean("MTTD", detected, "from the beginning until the incident was opened", "no outage"),
        "mtta": mean("MTTA", worked, "from the beginning until the agents worked on it", "no outage"),
        "mttr": mean(
            "MTTR",
            [seconds for each, seconds in ended if each.resolved],
            "from the beginning to the end of those that a verified action resolved",
            "no incident is resolved yet",
        ),
        "mttr_all": mean(
            "MTTR of all outages", [seconds for _, seconds in ended], "however they ended", "no outage has ended"
        ),
        "time_to_person": mean(
            "time to a person",
            waited,
            f"from asking until somebody took it or answered{unanswered}",
            f"nobody answered, {len(asked):,} asked" if asked else "no person was asked",
        ),
        "mtbf": mean(
            "MTBF", _pauses(outages), "from the end of an outage to the next", "it needs a pause between two outages"
        ),
    }


def _pauses(outages: Sequence[Facts]) -> list[float]:
    """The lengths of the times without any outage, between the first and the last."""
    pauses: list[float] = []
    busy_until: datetime | None = None
    for each in sorted(outages, key=lambda each: each.began_at):
        if busy_until is not None and each.began_at > busy_until:
            pauses.append((each.began_at - busy_until).total_seconds())
        if each.ended_at is None:
            break
        busy_until = max(busy_until or each.ended_at, each.ended_at)
    return pauses


def _counts(incidents: Sequence[Facts], provenance: Provenance) -> dict[str, Figure]:
    def figure(name: str, value: float | None, unit: str, detail: str) -> Figure:
        return Figure(name=name, value=value, unit=unit, provenance=provenance, detail=detail)

    ended = sum(each.ended_at is not None for each in incidents)
    alone = sum(each.resolved and not each.by_people for each in incidents)
    scored = sum(each.scored for each in incidents)
    averted = sum(each.ended_at <= by for each in incidents if each.resolved and each.ended_at for by in each.averted)
    alerts = sum(max(1, each.alerts) for each in incidents)
    return {
        "handled": figure("incidents handled", ended, "count", f"{len(incidents) - ended:,} still open"),
        "efficiency": figure(
            "efficiency",
            alone / ended if ended else None,
            "ratio",
            f"{alone:,} of {ended:,} ended were closed verified without a person",
        ),
        "prevented": figure(
            "prevented",
            averted if scored else None,
            "count",
            f"of {counted(scored, 'scored prediction')}, those that came true without a response, but not here"
            if scored
            else "no prediction was compared with a simulation without a response",
        ),
        "noise_reduction": figure(
            "alert noise reduction",
            1 - len(incidents) / alerts if alerts else None,
            "ratio",
            f"{counted(alerts, 'alert')} became {counted(len(incidents), 'incident')}",
        ),
    }


def _practice_money(incidents: Sequence[Facts]) -> dict[str, Figure]:
    compared = counted(sum(each.cost_usd is not None for each in incidents), "incident")
    against = f"{compared} against the modelled human on the same seed"
    return {
        "cost": money("cost of incidents", total(each.cost_usd for each in incidents), SIMULATED, compared),
        "cost_avoided": money("cost avoided", total(each.avoided_usd for each in incidents), SIMULATED, against),
    }


def _real_money(incidents: Sequence[Facts]) -> dict[str, Figure]:
    outages = sum(each.ending == "outage" for each in incidents)
    priced = [each for each in incidents if each.cost_usd is not None]
    by_default = sum(each.default_prices for each in priced)
    sources = ("cost file",) * (by_default < len(priced)) + ("industry default",) * (by_default > 0)
    assumed = Provenance(kind="assumed", source=" and ".join(sources) or "no prices used")
    cost = f"{len(priced):,} of {counted(outages, 'outage')} priced"
    if by_default:
        cost += f", {by_default:,} of them at an industry default, because no cost file was set"
    fixed = sum(each.avoided_usd is not None for each in priced)
    avoided = f"{counted(fixed, 'resolved incident')} against an engineer's assumed times"
    ai = Decimal(str(round(sum(each.ai_usd for each in priced), 6)))
    return {
        "cost": money("cost of incidents", total(each.cost_usd for each in priced), assumed, cost),
        "cost_avoided": money(
            "cost avoided",
            total(each.avoided_usd for each in priced),
            assumed,
            avoided if fixed else "the agents resolved no priced incident",
        ),
        "ai_spend": money("AI spend", Bounds(ai, ai) if priced else None, LIVE, "on the priced outages"),
    }
