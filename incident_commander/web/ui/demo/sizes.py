"""The three sizes of company that /demo offers, and which of them a figure is for."""

from collections.abc import Mapping

from incident_commander.core.base import Value
from incident_commander.core.texts import wording as text
from incident_commander.demo.replay.recording import Recording

from .assumptions import FAILED_PRICE, REQUEST_PRICES, REVENUE, reset_figures, resolve_figure_values

SIZES: dict[str, float | None] = {"Small": 2_500.0, "Mid-size": None, "Large": 250_000.0}
"""The assumed revenue of each size, in USD an hour. These figures have no source.

The mid-size company is the demo company at its default prices, so that its figures equal those on the other pages.
The others have about a tenth and about ten times its revenue.
"""


class SizeOption(Value):
    """A size that the viewer can choose, with its revenue per hour as text."""

    name: str
    revenue: str
    chosen: bool


class CompanySize(Value):
    """The company that the figures are for. `description` follows the amount saved."""

    description: str = ""
    sizes: tuple[SizeOption, ...] = ()


def describe_company(recording: Recording, chosen: Mapping[str, float]) -> CompanySize:
    """Describe the company, given the figures that the viewer has chosen."""
    has_own_prices = any(name in chosen for name in REQUEST_PRICES)
    sizes = tuple(
        SizeOption(
            name=name,
            revenue=text.format_whole_usd(_default_revenue(recording) if revenue is None else revenue),
            chosen=revenue == chosen.get(REVENUE) and not has_own_prices,
        )
        for name, revenue in SIZES.items()
    )
    size = next((each for each in sizes if each.chosen), None)
    if size is not None:
        description = f"for a {size.name.lower()} company with an assumed revenue of about {size.revenue} an hour"
    elif has_own_prices:
        description = "at the prices that you entered"
    else:
        description = f"for your revenue of {text.format_whole_usd(chosen[REVENUE])} an hour"
    return CompanySize(description=description, sizes=sizes)


def apply_company_size(chosen: Mapping[str, float], size: str) -> dict[str, float]:
    """Return the viewer's figures after they choose a size, which replaces their revenue and prices of requests."""
    others = {name: value for name, value in chosen.items() if name not in (REVENUE, *REQUEST_PRICES)}
    revenue = SIZES[size]
    return others if revenue is None else others | {REVENUE: revenue}


def _default_revenue(recording: Recording) -> float:
    """Return the revenue per hour that gives a request its default price, rounded to two significant digits."""
    price = resolve_figure_values(reset_figures(recording.assumptions), {})[FAILED_PRICE]
    return float(f"{price * recording.courses.requests_per_hour:.2g}")
