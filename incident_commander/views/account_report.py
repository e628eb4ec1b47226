"""Checks AWS accounts for defects without needing an alert, and formats the result for the terminal."""

import asyncio
import time
from collections import Counter
from collections.abc import Sequence
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING

from ..analysis.account.defects import causes_in
from ..analysis.account.view import Account
from ..domain.base import UtcDatetime, Value, utc_now
from ..domain.findings import Defect
from ..domain.ports import SourceUnavailable, read_or
from ..domain.telemetry import Gap, Topology, Window
from ..domain.texts.wording import listed
from ..response.account_state import with_content
from .cluster_text import report_text

if TYPE_CHECKING:
    from ..telemetry.aws import AwsSource

_PERIOD = timedelta(hours=1)
"""How far back in time the logs, metrics and changes are read."""


class CheckedAccount(Value):
    """A summary of what was read from an account and region. `resources` is the number of resources of each type."""

    account: str
    region: str
    at: UtcDatetime
    resources: dict[str, int]


class AccountReport(Value):
    """The output of `diagnose --aws --json`.

    Attributes:
        defects: The defects of each account, with the most certain ones first.
        side_notes: Defects that have no known impact.
    """

    defects: tuple[Defect, ...]
    side_notes: tuple[Defect, ...]
    gaps: tuple[Gap, ...]
    accounts: tuple[CheckedAccount, ...]
    seconds: float


async def check_accounts(sources: Sequence["AwsSource"]) -> AccountReport:
    """Read accounts and check them. Nothing is changed or stored, and the sources are closed.

    Raises:
        SourceUnavailable: No account could be read.
    """
    begun, gaps = time.perf_counter(), list[Gap]()
    try:
        accounts = [each for some in await asyncio.gather(*(_read(each, gaps) for each in sources)) for each in some]
    finally:
        for source in sources:
            await source.close()
    if not accounts:
        raise SourceUnavailable(*gaps)
    causes = [cause for account in accounts for cause in causes_in(account)]
    return AccountReport(
        defects=tuple(each.stored for each in causes if not each.is_latent),
        side_notes=tuple(each.stored for each in causes if each.is_latent),
        gaps=tuple(dict.fromkeys(gaps)),
        accounts=tuple(
            CheckedAccount(
                account=state.account,
                region=state.region,
                at=state.at,
                resources=dict(sorted(Counter(each.kind for each in state.resources if not each.is_missing).items())),
            )
            for state in (account.state for account in accounts)
        ),
        seconds=round(time.perf_counter() - begun, 3),
    )


def account_text(report: AccountReport) -> str:
    """Return the report as text without control characters."""
    read = (
        f"Checked account {each.account} in {each.region} as of {each.at:%Y-%m-%d %H:%M:%S} UTC. Resources: "
        f"{listed([f'{kind} ({count:,})' for kind, count in each.resources.items()] or ['none'])}."
        for each in report.accounts
    )
    return report_text(report.defects, report.side_notes, report.gaps, list(read))


async def _read(source: "AwsSource", gaps: list[Gap]) -> list[Account]:
    window = Window(start=(now := utc_now()) - _PERIOD, end=now)
    states, logs, changes, topology = await asyncio.gather(
        read_or(gaps, partial(source.resources, None, window), ()),
        read_or(gaps, partial(source.logs, window), ()),
        read_or(gaps, partial(source.changes, window), ()),
        read_or(gaps, source.topology, Topology()),
    )
    callees = {name: frozenset(topology.callees(name)) for name in {caller for caller, _ in topology.calls}}
    return [Account(state, logs, with_content(changes, states, window), callees) for state in states]
