"""The cost of one real incident, with everything it was computed from."""

from pydantic import Field

from ..base import UtcDatetime, Value
from ..provenance import Provenance
from ..telemetry import Window
from ..texts import wording as text
from .costs import NOTHING, Price, Range


class ServiceImpact(Value):
    """How much of a service was lost during an incident.

    Attributes:
        lost_minutes: The share of requests that were lost, summed over time: 10 minutes at 30 % are 3.
        worst_share: The largest measured share of failed requests, above the usual one.
        measured_share: The part of the time for which its failed requests were measured.
        prices: The rows of the cost file that were used.
    """

    service: str
    lost_minutes: Range
    worst_share: float = Field(ge=0, le=1)
    measured_share: float = Field(ge=0, le=1)
    cost_usd: Range
    prices: tuple[Price, ...] = ()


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

    def sentences(self) -> tuple[str, ...]:
        """The assessment in words. They quote service names and sources, so escape them where they become markup."""
        said = [f"It cost {self.cost_usd.text()} ({self.provenance.kind}: {self.provenance.source})."]
        said += [
            f"{each.service} lost the requests of {each.lost_minutes.text('minutes')}"
            + (f", which cost {each.cost_usd.text()}" if each.prices else "")
            + f"; failures were measured for {text.quantity(each.measured_share, 'ratio')} of the time"
            + (f", at worst {text.quantity(each.worst_share, 'ratio')}." if each.measured_share else ".")
            for each in self.services
        ]
        if self.people_usd.high:
            said.append(f"The time of people cost {self.people_usd.text()}.")
        if self.avoided_usd is not None:
            said.append(f"The automatic fix avoided {self.avoided_usd.text()} of {self.without_us_usd.text()}.")
        return (*said, *self.notes)
