"""Formats amounts, deviations and log lines for use in evidence."""

from ..domain.telemetry import from_epoch
from ..domain.texts.secret_patterns import redacted
from ..domain.texts.wording import metric_of, quantity
from .anomalies.deviations import Deviation

_LONGEST = 1e12


def amount(value: float, unit: str) -> str:
    """Return a value with its unit, rounded for reading."""
    match unit:
        case "ratio":
            return f"{_figures(value * 100, 3)}%"
        case "percent" | "%":
            return f"{_figures(value, 3)}%"
        case "per_second":
            return f"{_figures(value, 3)}/s"
        case "bytes" | "bytes_per_second":
            return quantity(value, unit)
        case "count" | "":
            return _figures(value, 4)
        case "seconds":
            return f"{_figures(value, 3)} s"
        case _:
            return f"{_figures(value, 4)} {unit}"


def _figures(value: float, figures: int) -> str:
    """Format a number with `figures` significant digits, for example as `12,300` rather than `1.23e+04`."""
    rounded = float(f"{value:.{figures}g}")
    return f"{rounded:,.0f}" if 10.0**figures <= abs(rounded) < _LONGEST else f"{rounded:.{figures}g}"


def multiple(factor: float) -> str:
    """Format a growth factor, for example as `4.4`. Factors above 100 are shown as `over 100`."""
    return "over 100" if factor > 100.0 else f"{factor:.2g}"


def quoted(line: str, most: int | None = None) -> str:
    """Quote a log message on a single line, redact secrets and personal data, and truncate it to `most` characters."""
    printable = "".join(letter if letter.isprintable() else " " for letter in redacted(line))
    shown = " ".join(printable.split()).removesuffix(".")
    return f'"{shown}"' if most is None or len(shown) <= most else f'"{shown[:most]}…"'


def sentence(deviation: Deviation) -> str:
    """Describe a deviation in a sentence.

    For example: `Error ratio of orders began to rise at 09:31:20 UTC, from 1% to a peak of 48%.`
    """
    series, excursion = deviation.series, deviation.excursion
    subject, began = metric_of(series.metric, series.service), f"{from_epoch(deviation.onset):%H:%M:%S} UTC"
    usual, extreme = amount(excursion.baseline, series.unit), amount(excursion.extreme, series.unit)
    since = "" if excursion.ongoing else f" It has since returned to {amount(excursion.latest, series.unit)}."
    if excursion.direction == "up":
        return f"{subject} began to rise at {began}, from {usual} to a peak of {extreme}.{since}"
    return f"{subject} began to fall at {began}, from {usual} to a low of {extreme}.{since}"
