"""Computes the cost of a real incident.

The cost is each service's share of lost requests multiplied by that service's prices in the cost file.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

import numpy as np
import numpy.typing as npt

from incident_commander.core.alert import SEVERITIES, URGENT, Severity
from incident_commander.core.impact import (
    ANY_SERVICE,
    BUSINESS,
    DEFAULT_SOURCE,
    MEASURED_SHARE,
    NOTHING,
    PER_MINUTE,
    Assessment,
    Costs,
    Price,
    Range,
    ServiceImpact,
)
from incident_commander.core.provenance import Provenance
from incident_commander.core.telemetry import FloatArray, MetricSeries, Window
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.utilities.grouping import group_by

from .degradation import NOTICEABLE_SHARE, LossCurve, compute_loss_curve, compute_worst_curve

INDUSTRY_DEFAULT = Price(
    service=BUSINESS,
    item="revenue",
    amount=Range.of(137, 427),
    source="IDC's survey of small businesses, as reported at "
    "ibsre.com/downtime-is-money-and-smbs-cant-always-pay-the-bill",
)
"""The assumed cost of one minute of total outage when there is no cost file. It applies to the incident's
worst-affected service.
"""
DEFAULT_PRICES = Provenance(kind="assumed", source=DEFAULT_SOURCE, reason=INDUSTRY_DEFAULT.source)

MAX_LEAD_TIME = timedelta(minutes=30)
"""The maximum time by which an incident's start can precede its first alert."""
SERIOUS_SHARE = 0.05
"""The minimum error rate at which an apparently unrelated service counts towards an incident's cost.

It applies to services that are not known to depend on the incident's alerting services.
"""
BoolArray = npt.NDArray[np.bool_]
_STEP_SECONDS, _MAX_STEPS = 5.0, 2000


@dataclass(frozen=True, slots=True)
class Fix:
    """The automatic action that resolved an incident.

    Attributes:
        engineer_seconds: The minimum and maximum time from the alert until an engineer would have applied the same fix.
    """

    at: datetime
    engineer_seconds: tuple[float, float]


@dataclass(frozen=True, slots=True)
class Concurrent:
    """Another incident that was open during `window`, with the lower-case names of its alerting services."""

    window: Window
    alerting: frozenset[str]
    severity: Severity


@dataclass(frozen=True, slots=True)
class Outage:
    """The facts about an ended incident that determine its cost. Service names are in lower case.

    Attributes:
        spans: The period from the first alert to the end, plus one period for each reopening.
        callers: The services that depend on the alerting services.
        earlier: The assessments of other incidents. Losses that they include are not counted again.
        concurrent: The other incidents that were open at the same time, whether or not they have ended.
    """

    spans: Sequence[Window]
    alerting: frozenset[str]
    callers: frozenset[str] = frozenset()
    metrics: Sequence[MetricSeries] = ()
    fix: Fix | None = None
    earlier: Sequence[Assessment] = ()
    severity: Severity = "high"
    concurrent: Sequence[Concurrent] = ()

    @property
    def is_warning(self) -> bool:
        """Whether the incident has medium or low severity.

        The cost of such an incident includes only the failed requests of its alerting services.
        """
        return self.severity not in URGENT


def assess_outage_cost(outage: Outage, costs: Costs) -> Assessment:
    """Compute an incident's cost and the cost that its fix avoided."""
    series = group_by(outage.metrics, lambda metric: metric.service.lower())
    spans = (Window(start=_onset(outage, series), end=outage.spans[0].end), *outage.spans[1:])
    times, minutes = _steps(spans)
    prices = _prices(costs, outage.alerting)
    whole = _curves(outage, series, times, {price.service for price in costs.prices})
    ceded = {name: tuple(_claimed_by_others(name, outage)) for name in whole}
    counted = {
        name: _find_uncounted_times(name, times, outage.earlier) & ~_during(ceded[name], times) for name in whole
    }
    curves = {name: curve.within(counted[name].astype(float)) for name, curve in sorted(whole.items())}
    has_prices = bool(costs.of_items(*PER_MINUTE))
    if not has_prices and (curves or not outage.is_warning):
        measured = [each for each in curves.values() if each.measured.mean() >= MEASURED_SHARE]
        curves[BUSINESS] = compute_worst_curve(measured or list(curves.values()) or [compute_loss_curve((), times, 0)])
    services = tuple(
        _service(name, curve, minutes, prices.get(name, ())).updated({"left_to_others": ceded.get(name, ())})
        for name, curve in curves.items()
    )

    # The same people answer for all services. They certainly work while requests fail, and at most all the time.
    rates = [price.amount for each in services for price in each.prices if price.item == "people"]
    people = max(rates, key=lambda rate: rate.high, default=NOTHING)
    failing = np.max([np.zeros(times.shape), *(each.low for each in curves.values())], axis=0) >= NOTICEABLE_SHARE
    max_minutes = minutes[failing] if outage.is_warning else minutes
    people_usd = people.times(Range.of(float(minutes[failing].sum()), float(max_minutes.sum()), 4))

    return Assessment(
        spans=spans,
        services=services,
        people_usd=people_usd,
        cost_usd=Range.total((people_usd, *(each.cost_usd for each in services))),
        avoided_usd=_estimate_avoided_cost(outage, outage.fix, services, curves, times) if outage.fix else None,
        provenance=Provenance(kind="assumed", source="cost file") if has_prices else DEFAULT_PRICES,
        notes=tuple(_notes(outage, services, [name for name, own in counted.items() if not own.all()])),
    )


def _prices(costs: Costs, alerting: frozenset[str]) -> dict[str, tuple[Price, ...]]:
    """Return the per-minute prices of each service.

    If an alerting service has no price of its own for an item, the wildcard price for that item is used.
    """
    found: dict[str, tuple[Price, ...]] = {}
    for price in costs.of_items(*PER_MINUTE):
        found[price.service] = (*found.get(price.service, ()), price)
    for name in alerting:
        own = found.get(name, ())
        found[name] = (*own, *(each for each in found.get(ANY_SERVICE, ()) if each.item not in {p.item for p in own}))
    return found | {BUSINESS: (INDUSTRY_DEFAULT,)}


def _onset(outage: Outage, series: Mapping[str, Sequence[MetricSeries]]) -> datetime:
    """Return the start of the continuous period of failing requests that led up to the first alert."""
    alerted = outage.spans[0].start
    before = alerted.timestamp() - np.arange(_STEP_SECONDS / 2, MAX_LEAD_TIME.total_seconds(), _STEP_SECONDS)
    failing = np.zeros(before.shape, dtype=bool)
    for name in (outage.alerting if outage.is_warning else outage.alerting | outage.callers) & series.keys():
        own = ~_during(tuple(_claimed_by_others(name, outage)), before)
        failing |= own & (compute_loss_curve(series[name], before, alerted.timestamp()).low >= NOTICEABLE_SHARE)
    steps = failing.size if failing.all() else int(np.argmin(failing))
    return alerted - timedelta(seconds=steps * _STEP_SECONDS)


def _steps(spans: Sequence[Window]) -> tuple[FloatArray, FloatArray]:
    """Divide the periods into time steps, and return the midpoint and the length of each step.

    Midpoints are in seconds since the epoch, and lengths are in minutes.
    """
    length = max(_STEP_SECONDS, sum(span.seconds for span in spans) / _MAX_STEPS)
    edges = [
        np.linspace(span.start.timestamp(), span.end.timestamp(), max(1, int(np.ceil(span.seconds / length))) + 1)
        for span in spans
    ]
    return np.concatenate([(e[1:] + e[:-1]) / 2 for e in edges]), np.concatenate([np.diff(e) / 60 for e in edges])


def _curves(
    outage: Outage, series: Mapping[str, Sequence[MetricSeries]], times: FloatArray, listed: set[str]
) -> dict[str, LossCurve]:
    """Return the loss curves of the alerting services.

    For an incident of high or critical severity, also include other services that have a price. Such a service must
    either depend on an alerting service or have an error rate of at least SERIOUS_SHARE.
    """
    found = {}
    for name in outage.alerting if outage.is_warning else outage.alerting | listed - {ANY_SERVICE}:
        curve = compute_loss_curve(series.get(name, ()), times, outage.spans[0].start.timestamp())
        if outage.is_warning:
            found[name] = LossCurve(curve.low, curve.low, curve.low, curve.measured)
        elif name in outage.alerting or name in outage.callers:
            found[name] = curve
        elif curve.low.max() >= SERIOUS_SHARE:
            found[name] = LossCurve(curve.low, curve.seen, curve.seen, curve.measured)
    return found


def _claimed_by_others(service: str, outage: Outage) -> Iterator[Window]:
    """Yield the periods in which a service's loss is attributed to another incident.

    An incident of high or critical severity takes precedence over a milder one. In a tie, the incident with an alert
    for the service takes precedence. If both incidents have such an alert, the more severe incident takes precedence.
    """

    def claim(each: Outage | Concurrent) -> tuple[bool, bool, int]:
        return each.severity in URGENT, service in each.alerting, -SEVERITIES.index(each.severity)

    return (each.window for each in outage.concurrent if service in each.alerting and claim(each) > claim(outage))


def _find_uncounted_times(service: str, times: FloatArray, earlier: Sequence[Assessment]) -> BoolArray:
    """Return a mask that is False at the times when another incident has already counted the service's loss."""
    free = np.ones(times.shape, dtype=bool)
    for other in earlier:
        for each in other.services:
            if each.service == service:
                free &= ~_during(other.spans, times) | _during(each.left_to_others, times)
    return free


def _during(windows: Sequence[Window], times: FloatArray) -> BoolArray:
    inside = np.zeros(times.shape, dtype=bool)
    for window in windows:
        inside |= (times >= window.start.timestamp()) & (times < window.end.timestamp())
    return inside


def _service(name: str, curve: LossCurve, minutes: FloatArray, prices: tuple[Price, ...]) -> ServiceImpact:
    lost = Range.of(float(curve.low @ minutes), float(curve.high @ minutes), 4)
    return ServiceImpact(
        service=name,
        lost_minutes=lost,
        worst_share=round(float(curve.low.max()), 4),
        measured_share=round(float(curve.measured.mean()), 4),
        cost_usd=_rate(prices).times(lost),
        prices=prices,
    )


def _rate(prices: Sequence[Price]) -> Range:
    """Return the cost of customer impact for one minute of total outage."""
    return Range.total(price.amount for price in prices if price.item != "people")


def _estimate_avoided_cost(
    outage: Outage, fix: Fix, services: Sequence[ServiceImpact], curves: Mapping[str, LossCurve], times: FloatArray
) -> Range:
    """Estimate the cost that the automatic fix avoided.

    The estimate assumes that the cost of the last minute before the fix would have continued until an engineer acted.
    Missing data counts as no loss here. Missing data may widen the range of an incident's cost, but must never increase
    the savings.
    """
    last_minute = (times <= fix.at.timestamp()) & (times > fix.at.timestamp() - 60)
    if not last_minute.any():
        last_minute = np.arange(times.size) == max(0, int(np.searchsorted(times, fix.at.timestamp())) - 1)
    ours = (fix.at - outage.spans[-1].start).total_seconds()
    soonest, latest = (max(0.0, seconds - ours) / 60 for seconds in fix.engineer_seconds)

    def of_service(each: ServiceImpact) -> Range:
        curve = curves[each.service]
        lost = soonest * float(curve.low[last_minute].mean()), latest * float(curve.seen[last_minute].mean())
        return _rate(each.prices).times(Range.of(*lost, 4))

    return Range.total(map(of_service, services))


def _notes(outage: Outage, services: Sequence[ServiceImpact], shared: Sequence[str]) -> Iterator[str]:
    if any(each.service == BUSINESS for each in services):
        rate = text.format_whole_usd(INDUSTRY_DEFAULT.amount.low, INDUSTRY_DEFAULT.amount.high)
        yield f"No prices are set, so a minute of total outage is assumed to cost {rate}."
    elif unpriced := [each.service for each in services if not each.prices]:
        yield f"The cost file has no price for {format_shortened_list(unpriced, 5)}."
    if not outage.is_warning and any(each.measured_share < 1 for each in services):
        yield "Where nothing was measured, the range runs from no loss to a total outage."
    if shared:
        yield (
            f"Part of the impact on {format_shortened_list(sorted(shared), 5)} belongs to "
            "another incident at the same time."
        )
    if outage.fix is not None:
        soonest, latest = (text.format_duration(seconds) for seconds in outage.fix.engineer_seconds)
        yield f"An engineer is assumed to apply the same fix {soonest} to {latest} after the alert."
