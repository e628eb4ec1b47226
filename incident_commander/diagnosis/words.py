"""Formats amounts, deviations and log lines for use in evidence."""

from incident_commander.core.marks import mark_text
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.telemetry import convert_epoch_to_utc
from incident_commander.core.texts.wording import format_quantity, format_service_metric
from incident_commander.core.utilities.shortening import flatten_text, shorten_text

from .anomalies.deviations import Deviation

_MAX_PLAIN_NUMBER = 1e12
"""Larger numbers are easier to read with an exponent than with all their digits."""
_MAX_EXACT_FACTOR = 100
"""A larger factor mostly shows that the usual value was close to zero, so its digits mean nothing."""


def format_rounded_amount(value: float, unit: str) -> str:
    """Return a value with its unit, rounded for reading."""
    match unit:
        case "ratio":
            return f"{_figures(value * 100, 3)}%"
        case "percent" | "%":
            return f"{_figures(value, 3)}%"
        case "per_second":
            return f"{_figures(value, 3)}/s"
        case "bytes" | "bytes_per_second":
            return format_quantity(value, unit)
        case "count" | "":
            return _figures(value, 4)
        case "seconds":
            return f"{_figures(value, 3)} s"
        case _:
            return f"{_figures(value, 4)} {unit}"


def _figures(value: float, figures: int) -> str:
    """Format a number with `figures` significant digits, for example as `12,300` rather than `1.23e+04`."""
    rounded = float(f"{value:.{figures}g}")
    if 10**figures <= abs(rounded) < _MAX_PLAIN_NUMBER:
        return f"{rounded:,.0f}"
    return f"{rounded:.{figures}g}"


def format_growth_factor(factor: float) -> str:
    """Format a growth factor, for example as `4.4`. Factors above 100 are shown as `over 100`."""
    return f"over {_MAX_EXACT_FACTOR}" if factor > _MAX_EXACT_FACTOR else f"{factor:.2g}"


def quote_log_message(line: str, max_length: int | None = None, *, source: str = "") -> str:
    """Quote a log message on a single line, without secrets and personal data, and truncate it if it is too long.

    Args:
        source: The service that logged it, which decides who may read it. Leave it out only for a text that is not
            from a log, such as an alert's name or a message of Kubernetes.
    """
    text = flatten_text(redact_text(line)).removesuffix(".")
    return mark_text("quotation", f'"{text if max_length is None else shorten_text(text, max_length)}"', source)


def describe_deviation(deviation: Deviation) -> str:
    """Describe a deviation in a sentence.

    For example: `Error ratio of orders began to rise at 09:31:20 UTC, from 1% to a peak of 48%.`
    """
    series = deviation.series
    excursion = deviation.excursion
    subject = format_service_metric(series.metric, series.service)
    began = f"{convert_epoch_to_utc(deviation.onset):%H:%M:%S} UTC"
    usual = format_rounded_amount(excursion.baseline, series.unit)
    extreme = format_rounded_amount(excursion.extreme, series.unit)
    recovery = (
        ""
        if excursion.ongoing
        else f" It has since returned to {format_rounded_amount(excursion.latest, series.unit)}."
    )
    if excursion.direction == "up":
        return f"{subject} began to rise at {began}, from {usual} to a peak of {extreme}.{recovery}"
    return f"{subject} began to fall at {began}, from {usual} to a low of {extreme}.{recovery}"
