"""What the pages show of trial mode: its banner, and who would have been paged for an incident."""

from incident_commander.core.base import Value
from incident_commander.core.oncall.trial_mode import TrialMode, WithheldPage, format_utc_date_and_time
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_time

from .local_times import Verbatim
from .on_call.overview import parse_channel_service

MAX_ROWS = 100
"""How many withheld pages an incident's first tab lists. Its timeline has all of them."""


class TrialModeView(Value):
    """The state of trial mode. The texts are empty while it is off."""

    on: bool = False
    headline: str = ""
    by: Verbatim = ""
    reason: Verbatim = ""
    latest_end: str = ""


class WithheldRow(Value):
    """A page that would have been sent: to whom, by which services, when, and at which step of which alert."""

    who: Verbatim
    how: Verbatim
    at: str
    why: Verbatim


def build_trial_mode_view(trial: TrialMode | None) -> TrialModeView:
    """Return the state of trial mode."""
    if trial is None:
        return TrialModeView()
    latest_end = format_utc_date_and_time(trial.latest_end)
    return TrialModeView(on=True, headline=trial.headline, by=trial.by, reason=trial.reason, latest_end=latest_end)


def build_withheld_page_rows(record: IncidentRecord) -> tuple[WithheldRow, ...]:
    """Return the pages that were not sent because of trial mode, oldest first."""
    rows = []
    for event in record.of_kind("page.withheld")[:MAX_ROWS]:
        page = WithheldPage.model_validate(event.payload)
        services = dict.fromkeys(
            parse_channel_service(each.removeprefix(f"{page.recipient}: ")) for each in page.channels
        )
        rows.append(
            WithheldRow(
                who=page.recipient or "The channels that get every message",
                how=text.join_with_and(list(services)),
                at=format_local_time(event.occurred_at, "%-d %b %H:%M:%S"),
                why=f"{page.stage} for {text.format_as_one_line(page.alert, 80)} ({page.severity})",
            )
        )
    return tuple(rows)
