"""The error budgets of a period as rows, and the choice of the period."""

from typing import Literal

from ..business.results import ErrorBudget
from ..domain.base import Value
from ..domain.texts import wording as text

ARCHIVED = "Incidents have been archived since this period began. Those are not counted."
BUDGETS_COUNT = "Minutes of total outage. Only incidents that have ended and were priced are counted."


class BudgetRow(Value):
    """The error budget of one service. `unknown`: it is used up only at the upper bound of what was lost."""

    service: str
    objective: str
    allowed: str
    lost: str
    used: str
    state: Literal["met", "unmet", "unknown"]
    state_text: str


class PeriodView(Value):
    """The period that a page shows.

    Attributes:
        written: As the address has it.
        name: The same period on any day.
        problem: Why the address names no period; then nothing else is shown.
        note: What the reader must know about its figures.
    """

    written: str = ""
    name: str = ""
    text: str = ""
    problem: str = ""
    note: str = ""


class VersionLink(Value):
    """One version of a report."""

    label: str
    href: str
    shown: bool


class ExecutiveView(Value):
    """A report as HTML, in which all outside text is escaped, and as Markdown to edit. `revision` counts its edits."""

    markdown: str = ""
    html: str = ""
    query: str = ""
    revision: int = 0
    versions: tuple[VersionLink, ...] = ()


def budget_row(budget: ErrorBudget) -> BudgetRow:
    """Convert an error budget to a row."""
    state: Literal["met", "unmet", "unknown"] = (
        "unmet" if budget.used.low > 1 else "unknown" if budget.used.high > 1 else "met"
    )
    return BudgetRow(
        service=budget.service,
        objective=f"{budget.slo_percent:.8g}%",
        allowed=text.quantity(budget.allowed_minutes, "min"),
        lost=budget.lost_minutes.text("min"),
        used=budget.used.text("ratio"),
        state=state,
        state_text={"met": "Within", "unmet": "Used up", "unknown": "May be used up"}[state],
    )
