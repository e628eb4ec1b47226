"""Reads the failure that an operator reports in the conditions and events of an object."""

import re
from dataclasses import dataclass
from datetime import datetime, timedelta

from incident_commander.core.kubernetes import KINDS, Custom, KubernetesEvent, StatusCondition
from incident_commander.core.kubernetes.custom import PHASE

from .output import quote_full_message

_MAX_WARNING_AGE = timedelta(minutes=20)
"""The maximum age of a warning that still applies. Controllers retry at least every 1000 seconds."""
_MAX_UNREADY_TIME = timedelta(minutes=2)
"""How long an object may be unready without an error. A controller normally reconciles it within seconds."""
_MAX_PROGRESS_TIME = timedelta(minutes=20)
"""How long an object may be unready if it says that work is in progress, such as the creation of a database."""
_MAX_JOIN_TIME = timedelta(minutes=5)
"""How long a new node may take to join the cluster. Until then, its NodeClaim reports that it is not found."""
_HEALTHY_TYPE = re.compile(
    r"(?<!Not)(Ready|Available|Healthy|Synced|Succeeded|Accepted|Programmed|Reconciled|Valid)$"
    r"|^(ResolvedRefs|Launched|Registered|Initialized|Released)$"
)
_FAILURE_TYPE = re.compile(
    r"(?<!No)(Degraded|Fail(ed|ure|ing)|Errors?|Stalled|Terminal|Recoverable|Fallback|Conflicted)$|^Invalid|NotReady"
)
_ERROR = re.compile(
    r"fail|error|exception|unsupported|exceeded|abort|denied|invalid|not ?found|timeout|degraded|unrecover|expired"
    r"|wrong status|reject|abnormal",
    re.I,
)
_INTENDED = re.compile(r"pause|suspend|hibernat|NoTraffic|ScaledToZero|stopped|disabled", re.IGNORECASE)
_ROUTINE = re.compile(
    r"Deprecated|Unmaintained|Unverified|ValidationUnknown|ConsistencyCheck|BackupStarted|PolicyViolation|TopologyAware"
    r"|FailedToUpdateEndpoint"
)
"""Matches the reasons of the warnings and conditions that occur while an object works."""
_WAITING = re.compile(r"waiting for (rollout to finish|[a-z ]*approval)|object has been modified")
"""Matches the warnings that only say that a controller waits or retries."""
_IN_PROGRESS = re.compile(
    r"progress|pending|creating|issuing|updating|upgrading|reconciling|provisioning|awaiting|backing.up|modifying"
    r"|setting up|applying|being restarted|promoting",
    re.I,
)


@dataclass(frozen=True, slots=True)
class OperatorReport:
    """A failure that an operator reports for one of its objects.

    Attributes:
        messages: The messages of the failing condition and of the current warning.
        is_firm: Whether a condition reports the failure. Otherwise only an event does.
    """

    about: Custom
    messages: tuple[str, ...]
    since: datetime
    is_firm: bool

    @property
    def is_error(self) -> bool:
        """Whether the operator states an error, rather than only that the object is not ready."""
        reasons = (each.reason for each in self.about.status.conditions)
        return not self.is_firm or any(_ERROR.search(each) for each in (*self.messages, *reasons))

    def __str__(self) -> str:
        return f"{self.about.kind} {self.about.name} reports {' and '.join(map(quote_full_message, self.messages))}."


def read_report(resource: Custom, events: list[KubernetesEvent], now: datetime) -> OperatorReport | None:
    """Return the failure that a custom resource reports now, if there is one. `events` are sorted latest first."""
    failed = _failed_conditions(resource, now)
    warning = _current_warning(events, now)
    if warning and not failed and not _is_ongoing(warning, resource, events):
        warning = None
    if warning and resource.kind in KINDS and not _ERROR.search(f"{warning.reason} {warning.message}"):
        warning = None  # many controllers add advice to objects that are not their own
    messages = _messages(failed, warning)
    if not messages:
        return None
    times = [condition.last_transition_time for condition in failed]
    if warning:
        times.append(warning.first)
    since = min((time for time in times if time), default=resource.created)
    return OperatorReport(about=resource, messages=messages, since=since, is_firm=bool(failed))


def is_routine(warning: KubernetesEvent) -> bool:
    """Return whether a warning also occurs while its object works."""
    return bool(_ROUTINE.search(warning.reason))


def _failed_conditions(resource: Custom, now: datetime) -> list[StatusCondition]:
    conditions = resource.status.conditions
    states = " ".join(each.reason if each.type == PHASE else each.type for each in conditions if each.status == "True")
    return [
        each for each in conditions if _has_failed(each, states, now - (each.last_transition_time or resource.created))
    ]


def _current_warning(events: list[KubernetesEvent], now: datetime) -> KubernetesEvent | None:
    for event in events:
        if event.type == "Warning" and now - event.last < _MAX_WARNING_AGE and not is_routine(event):
            return event
    return None


def _is_ongoing(warning: KubernetesEvent, resource: Custom, events: list[KubernetesEvent]) -> bool:
    """Return whether a warning is repeated, and the resource has shown no sign of recovery since."""
    is_repeated = max(warning.count, warning.series.count) > 1 or warning.first < warning.last
    if not is_repeated or _WAITING.search(warning.message):
        return False
    healthy = (each for each in resource.status.conditions if each.status == "True" and _HEALTHY_TYPE.search(each.type))
    recoveries = [condition.last_transition_time for condition in healthy]
    recoveries += [event.last for event in events if event.type == "Normal"]
    return not any(time and time > warning.last for time in recoveries)


def _messages(failed: list[StatusCondition], warning: KubernetesEvent | None) -> tuple[str, ...]:
    """Return the messages of the most informative condition and of the warning, unless one contains the other."""
    if not failed:
        return (warning.message,) if warning else ()
    condition = max(failed, key=lambda each: (bool(_ERROR.search(each.reason)), len(each.message)))
    message = condition.message or _state(condition)
    if warning is None or warning.message in message:
        return (message,)
    if message in warning.message:
        return (warning.message,)
    return message, warning.message


def _state(condition: StatusCondition) -> str:
    state = "" if condition.type == PHASE else f"{condition.type}={condition.status}"
    return f"{state} {condition.reason}".strip()


def _has_failed(condition: StatusCondition, states: str, age: timedelta) -> bool:
    """Return whether a condition reports a failure. `states` names the object's phase and its true conditions."""
    if condition.type == PHASE:
        return _is_failed_phase(condition, age)
    if _FAILURE_TYPE.search(condition.type):
        return condition.status == "True" and (condition.reason != "Creating" or age > _MAX_PROGRESS_TIME)
    if condition.status == "True" or _ROUTINE.search(condition.reason):
        return False
    if condition.status == "Unknown" and condition.reason == "NodeNotFound":
        return age > _MAX_JOIN_TIME
    return _states_error(condition) or _is_overdue(condition, states, age)


def _is_failed_phase(phase: StatusCondition, age: timedelta) -> bool:
    if _ERROR.search(phase.reason) or re.search("Unable to|cannot|^Unavailable", phase.reason):
        return True
    return bool(_IN_PROGRESS.search(phase.reason) and age > _MAX_UNREADY_TIME and _ERROR.search(phase.message))


def _states_error(condition: StatusCondition) -> bool:
    if _ERROR.search(condition.reason) and not re.match("No[A-Z]", condition.reason):
        return True
    # The reason why a node was not launched is the cloud's error, such as Unauthorized.
    return condition.type == "Launched" and condition.reason not in ("", "AwaitingReconciliation")


def _is_overdue(condition: StatusCondition, states: str, age: timedelta) -> bool:
    """Return whether a condition that should be true, such as Ready, has not been true for too long."""
    if condition.type.endswith("Healthy") and (condition.status != "False" or "Progressing" in states):
        return False  # a NodePool has not launched a node yet, or a Rollout is still within its own deadline
    context = f"{condition.reason} {states}"
    if not _HEALTHY_TYPE.search(condition.type) or _INTENDED.search(context):
        return False
    is_in_progress = condition.status != "False" or _IN_PROGRESS.search(f"{context} {condition.message}")
    return age > (_MAX_PROGRESS_TIME if is_in_progress else _MAX_UNREADY_TIME)
