"""Defines the labels of a run's assumptions and validates changes to them."""

import math
import re
from collections.abc import Mapping, Sequence
from decimal import Decimal
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.texts import wording as text
from incident_commander.core.utilities.shortening import shorten_text
from incident_commander.demo.replay.recording import AssumedFigure
from incident_commander.demo.simulator.assumptions import MAX_STEP_SECONDS, load_assumptions, may_be_chosen

Group = Literal["price", "human", "other"]

LABELS = {
    "usd_per_failed_request": "Cost of a failed request",
    "usd_per_slow_request": "Cost of a slow request",
    "usd_per_exposed_record": "Cost of an exposed record",
    "usd_per_stolen_instance_second": "Cost of a hijacked instance per second",
    "human_notice_seconds": "Time until the engineer is paged",
    "human_acknowledge_seconds": "Time to acknowledge the page",
    "human_diagnose_seconds": "Time to find the root cause",
    "human_repair_seconds": "Time to start the fix",
    "operator_answer_seconds": "Time to answer an approval request",
    "alert_for_critical_seconds": "Delay before a critical alert fires",
    "alert_for_warning_seconds": "Delay before a warning fires",
    "alert_resend_seconds": "Interval between repeated alerts",
    "alert_keep_firing_seconds": "Delay before an alert resolves",
    "stage_detect_seconds": "Time to detect anomalies",
    "stage_diagnose_seconds": "Time to diagnose",
    "stage_predict_seconds": "Time to predict",
    "stage_propose_seconds": "Time to propose fixes",
    "stage_deliberate_seconds": "Time to vote",
    "stage_authorise_seconds": "Time to check the policy",
    "stage_execute_seconds": "Time to start the action",
    "stage_verify_seconds": "Time to verify the fix",
    "stage_communicate_seconds": "Time to notify",
    "stage_learn_seconds": "Time to record the outcome",
}
MAX_PRICE_USD = 1_000_000.0
REVENUE, INCIDENTS = "revenue", "incidents"
OWN_FIGURES = {REVENUE: (1e9, "USD an hour"), INCIDENTS: (10_000.0, "a year")}
"""The figures about the viewer's own company, each with its limit and unit."""
FAILED_PRICE, SLOW_PRICE = "usd_per_failed_request", "usd_per_slow_request"
REQUEST_PRICES = (FAILED_PRICE, SLOW_PRICE)
"""The prices that follow from a revenue."""
_MAX_NUMBER_LENGTH = 32


class AssumptionRow(Value):
    """One assumed figure.

    Attributes:
        value: The current value, formatted for the input field.
        yours: Whether the viewer has changed the value.
        shipped: The default value, from the bundled assumptions file.
        problem: The validation error for the last input. If there is an error, the previous value stays in effect.
    """

    name: str
    label: str
    group: Group
    unit: str
    value: str
    shipped: str
    source: str
    yours: bool = False
    problem: str = ""


class OwnFigure(Value):
    """A figure about the viewer's own company, from OWN_FIGURES. `value` is empty if the viewer has not entered one."""

    value: str = ""
    problem: str = ""


class NotTaken(ValueError):
    """Raised when the input in a field is invalid. The message gives the reason and describes the valid values."""


def load_default_figures() -> tuple[AssumedFigure, ...]:
    """Return the default figures, in the order of the bundled assumptions file."""
    return tuple(
        AssumedFigure(name=name, value=figure.value, source=figure.source) for name, figure in load_assumptions()
    )


def reset_figures(figures: Sequence[AssumedFigure]) -> tuple[AssumedFigure, ...]:
    """Return a run's figures, with each changed value reset to its default."""
    return tuple(
        figure if figure.shipped is None else figure.model_copy(update={"value": figure.shipped, "shipped": None})
        for figure in figures
    )


def is_price(name: str) -> bool:
    """Return whether a figure is a price. A price changes the cost of a run, but not what happens in the run."""
    return name.startswith("usd_")


def select_run_figures(chosen: Mapping[str, float]) -> dict[str, float]:
    """Return the chosen figures that change what happens in a run."""
    return {name: value for name, value in chosen.items() if name not in OWN_FIGURES and not is_price(name)}


def scale_figures_to_revenue(
    figures: Sequence[AssumedFigure], chosen: Mapping[str, float], requests_per_hour: float
) -> tuple[AssumedFigure, ...]:
    """Return the figures with request prices scaled so that one hour of total outage costs the chosen revenue.

    The price ratio of slow to failed requests is preserved. If no revenue is chosen, the figures are unchanged.
    """
    if REVENUE not in chosen:
        return tuple(figures)
    shipped = load_assumptions()
    share = shipped.usd_per_slow_request.value / shipped.usd_per_failed_request.value
    failed = chosen[REVENUE] / requests_per_hour
    derived = {
        name: AssumedFigure(name=name, value=float(f"{value:.4g}"), source=source)
        for name, value, source in (
            (FAILED_PRICE, failed, f"the revenue, divided by the shop's {requests_per_hour:,.0f} requests an hour"),
            (SLOW_PRICE, failed * share, f"{share:.0%} of the revenue for one request"),
        )
    }
    return tuple(derived.get(figure.name, figure) for figure in figures)


def build_assumption_rows(
    figures: Sequence[AssumedFigure], chosen: Mapping[str, float], problems: Mapping[str, str]
) -> tuple[AssumptionRow, ...]:
    """Return the figures as rows, with the values that the viewer chose.

    Args:
        problems: The validation error for each figure's last input, keyed by figure name.
    """
    return tuple(_row(figure, chosen.get(figure.name), problems.get(figure.name, "")) for figure in figures)


def resolve_figure_values(figures: Sequence[AssumedFigure], chosen: Mapping[str, float]) -> dict[str, float]:
    """Return the current value of every figure.

    This is the viewer's value if there is one, and otherwise the default.
    """
    return {figure.name: chosen.get(figure.name, figure.value) for figure in figures}


def parse_figure(name: str, written: str) -> float:
    """Parse the input for an assumption.

    Raises:
        NotTaken: The input is not a number, is negative, or is too large.
    """
    most, unit = OWN_FIGURES.get(name, (MAX_PRICE_USD, "USD") if is_price(name) else (MAX_STEP_SECONDS, "seconds"))
    possible = f"give a number from 0 to {most:,.0f} ({unit})"
    digits = written.strip()
    if not digits:
        raise NotTaken(f"This is empty; {possible}.")
    shown = shorten_text(digits, _MAX_NUMBER_LENGTH, "...")
    if name in OWN_FIGURES and re.fullmatch(r"[1-9][0-9]{0,2}(,[0-9]{3})+", digits):
        digits = digits.replace(",", "")
    try:
        value = (
            float(digits) if digits.isascii() and "_" not in digits and len(digits) <= _MAX_NUMBER_LENGTH else math.nan
        )
    except ValueError:
        value = math.nan
    if math.isnan(value):
        raise NotTaken(f"{shown!r} is not a number; {possible}.")
    if value < 0:
        raise NotTaken(f"{shown} is negative; {possible}.")
    if value > most:
        raise NotTaken(f"{shown} is too large; {possible}.")
    return value + 0.0


def _row(figure: AssumedFigure, chosen: float | None, problem: str) -> AssumptionRow:
    value = figure.value if chosen is None else chosen
    return AssumptionRow(
        name=figure.name,
        label=LABELS.get(figure.name, text.format_as_label(figure.name.removesuffix("_seconds"))),
        group="price" if is_price(figure.name) else "human" if figure.name in may_be_chosen() else "other",
        unit="USD" if is_price(figure.name) else "seconds",
        value=format_assumed_figure(value),
        shipped=format_assumed_figure(figure.value),
        source=figure.source,
        yours=chosen is not None,
        problem=problem,
    )


def format_assumed_figure(value: float) -> str:
    """Format a figure without an exponent, such as `240` or `0.00005`."""
    return format(Decimal(f"{value:.10g}"), "f")
