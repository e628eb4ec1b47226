"""Loads the open follow-ups of one person, for their own list on /ops."""

from collections.abc import Sequence
from datetime import UTC, datetime
from functools import partial

from incident_commander.core.texts.reader_zone import convert_to_reader_zone
from incident_commander.incidents.impact.groups import BY_FOLLOW_UPS
from incident_commander.incidents.impact.periods import ALL, parse_reporting_period
from incident_commander.incidents.insights.follow_ups import compute_follow_ups_table

from ..operations import Operations
from ..pages.address import PageAddress, build_incident_href
from .tables import MAX_ROWS, InsightRowView


async def load_own_follow_ups(
    operations: Operations, address: PageAddress, names: Sequence[str]
) -> tuple[InsightRowView, ...]:
    """Return the follow-ups that belong to any of a person's names, by date. `remark_href` opens the incident."""
    now, has_all_logs = datetime.now(UTC), address.log_access is None
    hour = convert_to_reader_zone(now).replace(minute=0, second=0, microsecond=0)
    owners = frozenset(name.casefold() for name in names if name)
    table = await operations.results.summarise(
        ("own follow-ups", owners, has_all_logs, hour.isoformat()),
        BY_FOLLOW_UPS,
        partial(compute_follow_ups_table, now=hour, may_read_all=has_all_logs, owners=owners),
        parse_reporting_period(ALL, now),
        within=address.within,
    )
    return tuple(
        InsightRowView(
            name=row.name,
            detail=row.detail,
            figures=(),
            remark=row.remark,
            remark_href=build_incident_href(row.oldest[0].id),
            item=row.item,
            incidents=" ".join(incident.id for incident in row.oldest),
            url=row.url,
        )
        for row in table.rows[:MAX_ROWS]
    )
