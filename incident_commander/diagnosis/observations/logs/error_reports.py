"""Turns the new errors that give the same reason into one observation, with a quotation and a size."""

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import convert_epoch_to_utc
from incident_commander.core.texts.wording import format_count
from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.meaning.errors import is_excerpt_of
from incident_commander.diagnosis.meaning.observation_kinds import CONNECTING, NOT_REACHED, get_observation_kind
from incident_commander.diagnosis.meaning.stack_frames import list_application_frames, unescape_field_trace
from incident_commander.diagnosis.words import quote_log_message

from ..components import Components
from ..observation import Observation
from ..period import IncidentPeriod
from .groups import MessageGroup
from .new_errors import ANNOUNCEMENT_VALID_SECONDS, NewError
from .timeline import LogTimeline

FULL_SIZE_LINES = 6
"""The number of lines at which an error counts in full. Fewer may come from one unlucky request and its retries."""
SEVERE_LINE_SIZE = 0.9
"""The size of a single line about something that is never routine, such as a full disk."""
DEFAULT_LINE_SIZE = 0.5
"""The size of a single line with a specific reason. It is a lead, but needs repetition to count in full."""
WEAK_LINE_SIZE = 0.3
"""The size of a single line that healthy systems log too, such as a timeout."""
MIN_SEVERE_WEIGHT = 1.0
"""A kind with this weight explains an incident by itself."""
MIN_SINGLE_LINE_WEIGHT = 0.6
"""A kind with less weight describes a symptom rather than a reason, so a single line of it says little."""
CONNECTION_ERROR_FADE_SECONDS = 20.0
"""Failed connections lose size if they ended this long before the first alert, because every start causes a few."""
RECOVERY_FADE_SECONDS = 60.0
"""A frequent error loses size if the service went on logging for this long without it, because it has recovered."""

MAX_GROUPS_SEARCHED = 5
"""Hosts are looked for in only this many groups of messages, to limit the time that it takes."""
MAX_MESSAGES_SEARCHED = 6
"""The same for the latest messages of each group."""
MAX_CHARACTERS_SEARCHED = 600
"""The same for the start of each message."""
MAX_PLACE_CHARACTERS = 100
"""The length of a quoted stack frame: a folder, a file, a line number and a function."""

_MAY_BE_EXTERNAL = NOT_REACHED | {"failing", "error", "rate_limited"}
"""The kinds of error that a call to a third party can produce."""


def summarise_errors(
    new_errors: Iterable[NewError], timeline: LogTimeline, components: Components
) -> Iterator[Observation]:
    """Yield one observation for each service, kind of reason and blamed component."""
    by_reason = group_by(new_errors, lambda error: (error.group.service, error.reason.kind, error.blamed))
    for similar in by_reason.values():
        yield _observation(similar, timeline, components)


def describe_application_frame(group: MessageGroup) -> str:
    """Return words to append to a quotation that say where in the application it was raised, if that is known."""
    traces = (group.messages[-1].text, *(unescape_field_trace(value) for _, value in group.fields))
    for trace in traces:
        if frames := list_application_frames(trace):
            place = quote_log_message(frames[0].place, MAX_PLACE_CHARACTERS, source=group.service)
            return f", with the stack frame {place}"
    return ""


def _observation(similar: Sequence[NewError], timeline: LogTimeline, components: Components) -> Observation:
    clearest = max(similar, key=_clarity)
    times = sorted(message.at for error in similar for message in error.group.messages)
    observation = Observation(
        kind=clearest.reason.kind,
        about=clearest.blamed or clearest.group.service,
        source=clearest.group.service,
        signal=clearest.group.signal,
        what=_quote(clearest, similar, times) + describe_application_frame(clearest.group),
        since=times[0],
        until=times[-1],
        size=_size(clearest, times, timeline),
        is_vague=clearest.reason.is_vague,
        is_placed=bool(clearest.blamed),
        line_count=len(times),
        message=clearest.group.messages[-1].text,
    )
    host = _external_host(clearest, similar, components)
    return _about_external_host(observation, host, components) if host else observation


def _clarity(error: NewError) -> tuple[bool, int, str]:
    return not error.reason.is_vague, len(error.group.messages), error.reason.excerpt


def _quote(error: NewError, similar: Sequence[NewError], times: Sequence[float]) -> str:
    is_logged = error.group.signal == "logs"
    subject = f"{error.group.service} {'logged' if is_logged else 'reported'}"
    quotation = quote_log_message(error.reason.excerpt, source=error.group.service)
    time = f"{convert_epoch_to_utc(times[0]):%H:%M} UTC"
    if len(times) == 1 or error.reason.kind == "changed":
        return f"{subject} {quotation} at {time}"
    texts = {message.text for each in similar for message in each.group.messages}
    if all(is_excerpt_of(error.reason.excerpt, text) for text in texts):
        return f"{subject} {quotation} {format_count(len(times), 'time')} since {time}"
    return f"{subject} {format_count(len(times), 'line' if is_logged else 'error')} like {quotation} since {time}"


def _size(error: NewError, times: Sequence[float], timeline: LogTimeline) -> float:
    """Return a size that grows with the number of lines, and shrinks if they came at the wrong time."""
    single = _size_of_single_line(error)
    size = min(1.0, single + (1.0 - single) * (len(times) - 1) / (FULL_SIZE_LINES - 1))
    size *= _timeliness(error, times, timeline.period)
    if error.reason.kind in NOT_REACHED:
        size *= _fade(timeline.period.first_alert - times[-1], CONNECTION_ERROR_FADE_SECONDS)
    if len(times) >= FULL_SIZE_LINES and not get_observation_kind(error.reason.kind).is_event:
        last_line_at = timeline.line_times.get(error.group.service, times)[-1]
        size *= _fade(min(last_line_at, timeline.period.first_alert) - times[-1], RECOVERY_FADE_SECONDS)
    return size


def _size_of_single_line(error: NewError) -> float:
    kind = get_observation_kind(error.reason.kind)
    if kind.is_event:  # such as a crash, which is logged only once
        return 1.0
    if error.group.is_routine or kind.weight < MIN_SINGLE_LINE_WEIGHT:
        return WEAK_LINE_SIZE
    if kind.weight >= MIN_SEVERE_WEIGHT:
        return SEVERE_LINE_SIZE
    return DEFAULT_LINE_SIZE


def _timeliness(error: NewError, times: Sequence[float], period: IncidentPeriod) -> float:
    kind = get_observation_kind(error.reason.kind)
    if kind.is_event and kind.faults:
        return period.timeliness(times[0], times[-1] + ANNOUNCEMENT_VALID_SECONDS)
    return period.timeliness(times[0], times[-1])


def _fade(quiet_seconds: float, fade_seconds: float) -> float:
    """Return 1 for a pause of up to `fade_seconds`, and a factor of e less for each further such time."""
    return math.exp(-max(0.0, quiet_seconds - fade_seconds) / fade_seconds)


def _external_host(clearest: NewError, similar: Sequence[NewError], components: Components) -> str:
    """Return the one host outside the system that the errors are about, or an empty string."""
    if clearest.blamed or clearest.reason.kind not in _MAY_BE_EXTERNAL or components.has_forward_proxy:
        return ""
    texts = [clearest.reason.line]
    for error in similar[:MAX_GROUPS_SEARCHED]:
        texts += [message.text[:MAX_CHARACTERS_SEARCHED] for message in error.group.messages[-MAX_MESSAGES_SEARCHED:]]
    hosts = {components.external_host(text) for text in texts} - {""}
    # Several hosts do not fail at once, so errors about several are about the way to them.
    return hosts.pop() if len(hosts) == 1 else ""


def _about_external_host(observation: Observation, host: str, components: Components) -> Observation:
    """Restate an error as one of a third party, or of a server that discovery has missed."""
    observation = replace(observation, is_vague=False, is_placed=True)
    if observation.kind in CONNECTING and not components.are_calls_known(observation.source):
        return replace(observation, kind="unknown_host", about=ServiceName(host))
    if observation.kind == "rate_limited":
        return observation
    return replace(observation, kind="provider")
