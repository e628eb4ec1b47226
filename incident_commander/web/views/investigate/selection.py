"""Reads what the viewer has selected from the address, and writes the addresses of other selections."""

from dataclasses import dataclass
from typing import Self

from incident_commander.core.diagnosis.telemetry_summary import Item

from ..pages.address import PageAddress, format_query

_TARGETS = ("item", "cite", "open")
"""The parameters that show a row although the filters hide it. Any other change of the selection removes them."""


@dataclass(frozen=True, slots=True)
class InvestigateSelection:
    """The filters of the Investigate tab.

    Attributes:
        period: The start and the end of the selected time range, in seconds since the epoch.
        log_search, metric_search: The texts in the two search fields.
        added: The IDs of the metrics that are shown whatever the filters are.
        item: The ID of the item that the address links to.
        opened: The IDs of the rows that the viewer has opened. A new summary must not take them off the page.
        expanded: The lists that show more than their first rows.
    """

    address: PageAddress
    service: str
    period: tuple[int, int] | None
    log_search: str
    metric_search: str
    added: tuple[str, ...]
    item: str
    opened: tuple[str, ...]
    expanded: tuple[str, ...]

    @classmethod
    def of(cls, address: PageAddress) -> Self:
        """Read the selection of an address, whose parameters are already validated."""
        return cls(
            address=address,
            service=address.get("service"),
            period=(int(address.get("from")), int(address.get("to"))) if address.get("from") else None,
            log_search=address.get("q"),
            metric_search=address.get("find"),
            added=_split_list_parameter(address, "metric"),
            item=address.get("item"),
            opened=_split_list_parameter(address, "open"),
            expanded=_split_list_parameter(address, "more"),
        )

    def href(self, **changes: str) -> str:
        """Return the query string of this selection with some parameters changed. An empty value removes one."""
        kept = {name: value for name, value in self.address.parameters if name not in _TARGETS}
        parameters = {"tab": "investigate", **kept, **changes}
        return "?" + format_query(parameters)

    def build_toggle_href(self, parameter: str, value: str) -> str:
        """Return the query string that adds a value to a parameter's list, or removes it if it is in the list."""
        values = _split_list_parameter(self.address, parameter)
        changed = [each for each in values if each != value] if value in values else [*values, value]
        return self.href(**{parameter: ",".join(changed)})

    def is_service(self, name: str | None) -> bool:
        """Return whether this service is the selected one."""
        return name is not None and name.lower() == self.service.lower()

    def includes_service_of(self, item: Item) -> bool:
        """Return whether an item belongs to the selected service or points at it, or no service is selected."""
        return not self.service or self.is_service(item.service) or self.is_service(item.about)


def _split_list_parameter(address: PageAddress, parameter: str) -> tuple[str, ...]:
    return tuple(filter(None, address.get(parameter).split(",")))
