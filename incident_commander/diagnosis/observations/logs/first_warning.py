"""Finds the first warning or error of a service that is new in an incident, whatever its wording."""

import re
from typing import NamedTuple

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Observations, convert_epoch_to_utc
from incident_commander.diagnosis.words import quote_log_message

from ..observation import Observation
from ..period import IncidentPeriod
from .error_reports import describe_application_frame
from .groups import group_log_messages
from .new_errors import find_message_reason, list_recent_messages
from .timeline import LogTimeline

MAX_QUOTATION_CHARACTERS = 240
"""This has room for a sentence with the command or the address that it names, and fits into a notification."""

_ACCESS_LOG = re.compile(r' HTTP/[\d.]+"|^[A-Z]{3,8} \S+ \d{3}$')
"""Matches the line of a failed request, which only repeats the symptom."""


class FirstWarning(NamedTuple):
    """A new warning or error.

    Attributes:
        what: A clause that quotes it, without secrets.
        kind: The kind of observation that it states, which is `error` if no phrase matches it.
        messages: The texts of all lines like it, by which an observation of the same lines is recognised.
    """

    what: str
    quotation: str
    kind: str
    messages: frozenset[str]

    def is_shown_by(self, observation: Observation) -> bool:
        """Return whether an observation in the same log quotes these lines, or others with the same known reason."""
        return observation.message in self.messages or observation.kind == self.kind != "error"


def find_first_warning(service: ServiceName, telemetry: Observations, period: IncidentPeriod) -> FirstWarning | None:
    """Return the earliest warning or error of a service that it did not log before the incident, or None."""
    timeline = LogTimeline.of(telemetry, period)
    groups = [group for group in group_log_messages(telemetry.logs, service) if not group.is_routine]
    for group in sorted(groups, key=lambda group: group.messages[0]):
        first = group.messages[0]
        is_new = len(list_recent_messages(group, timeline)) == len(group.messages)
        if not is_new or _ACCESS_LOG.search(first.text):
            continue
        reason = find_message_reason(group, first.text)
        if reason is None or reason.kind == "monitoring_denied" or not reason.excerpt.strip():
            continue
        quotation = quote_log_message(reason.excerpt, MAX_QUOTATION_CHARACTERS, source=service)
        time = f"{convert_epoch_to_utc(first.at):%H:%M} UTC"
        what = f"{service} first logged {quotation} at {time}{describe_application_frame(group)}"
        return FirstWarning(what, quotation, reason.kind, frozenset(message.text for message in group.messages))
    return None
