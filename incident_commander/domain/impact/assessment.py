"""The cost of one real incident, with everything it was computed from."""

from collections.abc import Iterator

from pydantic import Field

from ..base import UtcDatetime, Value
from ..provenance import Provenance
from ..telemetry import Window
from ..texts import wording as text
from ..texts.messages import some_of
from .costs import NOTHING, Price, Range

BUSINESS = "the business"
"""Stands for the worst-hit service where the default price applies."""
DEFAULT_SOURCE = "industry default"
"""The source of the prices of an incident that ended while no cost file was set."""
MEASURED_SHARE = 0.5
"""A service's impact counts as measured if its failed requests were measured for this share of the incident."""


class ServiceImpact(Value):
    """How much of a service was lost during an incident.

    Attributes:
        lost_minutes: The share of requests that were lost, summed over time: 10 minutes at 30 % are 3.
        worst_share: The largest measured share of failed requests, above the usual one.
        measured_share: The part of the time for which its failed requests were measured.
        prices: The rows of the cost file that were used.
        left_to_others: The times in which its loss belongs to another incident.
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
        """Whether metrics show how many of its requests failed."""
        return self.measured_share >= MEASURED_SHARE


class Assessment(Value):
    """What a real incident cost: payload of `impact.assessed`. A later one replaces it if the incident is reopened.

    Attributes:
        spans: From the first failed requests, or else the first alert, to the end; one more for each reopening.
        cost_usd: The sum over `services`, and `people_usd`.
        avoided_usd: What an engineer's later fix would have added; None unless the agents' action resolved it.
        ai_usd: What the calls of AI services for it cost, as far as they have a price.
        provenance: Of the prices.
        notes: What was assumed or could not be read, as sentences.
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
        """When the incident began for customers, as far as that is known."""
        return self.spans[0].start

    @property
    def without_us_usd(self) -> Range:
        """What it would have cost with the engineer alone."""
        return Range.total((self.cost_usd, self.avoided_usd or NOTHING))

    @property
    def has_default_prices(self) -> bool:
        """Whether its amounts come from the industry default, and not from a cost file."""
        return self.provenance.source == DEFAULT_SOURCE

    @property
    def measured_usd(self) -> Range | None:
        """The cost of the services whose impact was measured, and of people; None if no priced service was measured."""
        measured = [each.cost_usd for each in self.services if each.is_measured and each.prices]
        return Range.total((self.people_usd, *measured)) if measured else None

    def shown_usd(self, *, estimate: bool = False) -> Range | None:
        """The cost that pages and reports may show. One from default prices needs a reader who asked for `estimate`."""
        return self.measured_usd if estimate or not self.has_default_prices else None

    def sentences(self, *, estimate: bool = False) -> tuple[str, ...]:
        """The assessment in words, the most important sentence first.

        They quote service names and sources, so escape them where they become markup.
        """
        services = [each for each in self.services if each.service != BUSINESS]
        measured, cost = [each for each in services if each.is_measured], self.shown_usd(estimate=estimate)
        if not measured:
            return ("Impact was not measured.",)
        said = [*self._cost_sentences(cost), *map(_loss_sentence, measured)]
        if unmeasured := [each.service for each in services if not each.is_measured]:
            said.append(f"The impact on {some_of(unmeasured, 5)} was not measured and is not included.")
        if cost is None:
            return (*said, "No cost is shown, because no prices are set for the measured services.")
        return (*said, *self.notes)

    def _cost_sentences(self, cost: Range | None) -> Iterator[str]:
        if cost is None:
            return
        amount = text.whole_usd(cost.low, cost.high)
        if self.has_default_prices:
            yield f"The estimated cost is {amount}, at industry default prices."
        else:
            yield f"The incident cost {amount}, at the prices of the cost file."
        if self.people_usd.high:
            yield f"This includes {text.whole_usd(self.people_usd.low, self.people_usd.high)} for the responders' time."
        if (avoided := self.avoided_usd) and avoided.high:
            yield f"The automatic fix saved an estimated {text.whole_usd(avoided.low, avoided.high)}."


def _loss_sentence(impact: ServiceImpact) -> str:
    if not impact.lost_minutes.high:
        return f"No requests to {impact.service} were lost."
    return (
        f"Up to {text.quantity(impact.worst_share, 'ratio')} of the requests to {impact.service} failed. "
        f"The loss equals {impact.lost_minutes.text('minutes')} of total outage."
    )
