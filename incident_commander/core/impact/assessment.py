"""Defines the assessment of a real incident's cost, including the inputs that it was computed from."""

from collections.abc import Iterator

from pydantic import Field

from ..base import UtcDatetime, Value
from ..provenance import Provenance
from ..telemetry import Window
from ..texts import wording as text
from ..texts.messages import format_shortened_list
from .costs import NOTHING, Price, Range

BUSINESS = "the business"
"""The name that is shown in place of the worst-affected service when the cost is based on the default price."""
DEFAULT_SOURCE = "industry default"
"""The name of the price source for an incident that ended while no cost file was configured."""
MEASURED_SHARE = 0.5
"""The threshold at which the impact on a service counts as measured.

Measurements of the service's failed requests must cover at least this fraction of the incident's duration.
"""


class ServiceImpact(Value):
    """The impact of an incident on one service.

    Attributes:
        lost_minutes: The equivalent minutes of total outage. For example, 10 minutes with 30 % of requests failing
            count as 3.
        worst_share: The highest measured fraction of failed requests, minus the fraction that fails in normal
            operation.
        measured_share: The fraction of the time for which the service's failed requests were measured.
        prices: The rows of the cost file that were used.
        left_to_others: The periods in which the service's loss is attributed to another incident.
    """

    service: str
    lost_minutes: Range
    worst_share: float = Field(ge=0, le=1)
    measured_share: float = Field(ge=0, le=1)
    cost_usd: Range
    prices: tuple[Price, ...] = ()
    left_to_others: tuple[Window, ...] = ()

    @property
    def is_measured(self) -> bool:
        """Whether metrics show how many of the service's requests failed."""
        return self.measured_share >= MEASURED_SHARE


class Assessment(Value):
    """The cost of a real incident.

    This is the payload of `impact.assessed`. If the incident is reopened, a new assessment replaces this assessment.

    Attributes:
        spans: The periods during which the incident was active. A period starts when requests first failed or, if that
            is unknown, at the first alert. Each reopening of the incident adds a period.
        cost_usd: The total cost, which is the cost of all `services` plus `people_usd`.
        avoided_usd: How much more the incident would have cost if an engineer had fixed it later. None unless an action
            by the agents resolved the incident.
        ai_usd: The cost of the calls to AI services for this incident, excluding calls that have no price.
        provenance: The source of the prices.
        notes: Sentences that describe what was assumed or could not be read.
    """

    spans: tuple[Window, ...] = Field(min_length=1)
    services: tuple[ServiceImpact, ...]
    people_usd: Range = NOTHING
    cost_usd: Range
    avoided_usd: Range | None = None
    ai_usd: float = 0
    provenance: Provenance
    notes: tuple[str, ...] = ()

    @property
    def began_at(self) -> UtcDatetime:
        """The earliest known time at which the incident affected customers."""
        return self.spans[0].start

    @property
    def without_us_usd(self) -> Range:
        """The estimated cost of the incident if an engineer had handled it without Incident Commander."""
        return Range.total((self.cost_usd, self.avoided_usd or NOTHING))

    @property
    def has_default_prices(self) -> bool:
        """Whether the amounts are based on the industry default prices rather than on a cost file."""
        return self.provenance.source == DEFAULT_SOURCE

    @property
    def measured_usd(self) -> Range | None:
        """The cost of the services whose impact was measured, plus the responders' time.

        None if no service has both a price and a measured impact.
        """
        measured = [each.cost_usd for each in self.services if each.is_measured and each.prices]
        return Range.total((self.people_usd, *measured)) if measured else None

    def shown_usd(self, *, estimate: bool = False) -> Range | None:
        """Return the cost that pages and reports may show.

        A cost based on default prices is returned only if `estimate` is true.
        """
        return self.measured_usd if estimate or not self.has_default_prices else None

    def sentences(self, *, estimate: bool = False) -> tuple[str, ...]:
        """Describe the assessment in sentences, starting with the most important.

        The sentences contain service names and sources, so escape them before you use them in markup.
        """
        services = [each for each in self.services if each.service != BUSINESS]
        measured, cost = [each for each in services if each.is_measured], self.shown_usd(estimate=estimate)
        if not measured:
            return ("Impact was not measured.",)
        said = [*self._cost_sentences(cost), *map(_loss_sentence, measured)]
        if unmeasured := [each.service for each in services if not each.is_measured]:
            said.append(f"The impact on {format_shortened_list(unmeasured, 5)} was not measured and is not included.")
        if cost is None:
            return (*said, "No cost is shown, because no prices are set for the measured services.")
        return (*said, *self.notes)

    def _cost_sentences(self, cost: Range | None) -> Iterator[str]:
        if cost is None:
            return
        amount = text.format_whole_usd(cost.low, cost.high)
        if self.has_default_prices:
            yield f"The estimated cost is {amount}, at industry default prices."
        else:
            yield f"The incident cost {amount}, at the prices of the cost file."
        if self.people_usd.high:
            yield (
                "This includes "
                f"{text.format_whole_usd(self.people_usd.low, self.people_usd.high)} for the "
                "responders' time."
            )
        if (avoided := self.avoided_usd) and avoided.high:
            yield f"The automatic fix saved an estimated {text.format_whole_usd(avoided.low, avoided.high)}."


def _loss_sentence(impact: ServiceImpact) -> str:
    if not impact.lost_minutes.high:
        return f"No requests to {impact.service} were lost."
    bounds = (impact.lost_minutes.low, impact.lost_minutes.high)
    least, most = (text.format_duration(round(minutes * 60)) for minutes in bounds)
    downtime = most if least == most else f"between {least} and {most}"
    return (
        f"Up to {text.format_quantity(impact.worst_share, 'ratio')} of the requests to {impact.service} failed. "
        f"The impact adds up to {downtime} of full downtime."
    )
