"""Defines the objects that a plugin's entry points refer to, and the values that a plugin's functions return.

All functions of a plugin are ordinary functions, not coroutines. Each call runs in its own thread with a time limit.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal, Protocol, get_args, runtime_checkable

from pydantic import JsonValue

from ..alert import Severity
from ..base import JsonObject
from ..diagnosis.findings import FaultKind
from ..fixes.plan import Action, ActionName
from ..telemetry import Observations

Options = Mapping[str, str]
"""A plugin's options, taken from its entry in `IC_PLUGIN_OPTIONS`. The mapping is empty if there is no entry."""

MAX_WEIGHT = 4.0
"""The maximum weight of a plugin's evidence rule, as a natural logarithm of odds.

It equals the weight of a typical built-in rule.
"""

FindingSignal = Literal["metrics", "logs", "traces", "changes", "alerts"]


class InvalidRequest(Exception):
    """Raised by an alert source if the sender made a mistake. The sender receives the message with status 422."""


@dataclass(frozen=True, kw_only=True, slots=True)
class IncomingAlert:
    """An alert that an alert source has read from a request.

    Alerts with the same name, service and labels are treated as the same alert.

    Attributes:
        annotations: Human-readable details, such as `summary`. They may change from one request to the next.
        starts_at: When the problem began. If it is None, the time at which the request was received is used.
        url: A link to the alert in the tool that sent it.
    """

    name: str
    service: str | None = None
    severity: Severity = "high"
    resolved: bool = False
    labels: Mapping[str, str] = field(default_factory=dict)
    annotations: Mapping[str, str] = field(default_factory=dict)
    starts_at: datetime | None = None
    url: str = ""


@dataclass(frozen=True, kw_only=True, slots=True)
class AlertSource:
    """An alert endpoint at `POST /api/alerts/<name of the entry point>`.

    Attributes:
        tool: The name of the tool that sends the alerts. It appears in the API reference and in error messages.
        example: An example request body that contains at least one alert.
        read: A function that converts the JSON body of a request to alerts. It may raise InvalidRequest.
    """

    tool: str
    example: JsonValue
    read: Callable[[JsonValue], Iterable[IncomingAlert]]


@dataclass(frozen=True, kw_only=True, slots=True)
class TelemetrySource:
    """A source of telemetry for real incidents.

    Attributes:
        connect: A function that returns a reader object, or None if the plugin's options do not configure a reader. A
            reader has one or more of the methods `metrics(window)`, `logs(window)`, `traces(window)`, `changes(window)`
            and `topology()`. `connect` is called once, at startup, and must not use the network.
    """

    connect: Callable[[Options], object | None]


@dataclass(frozen=True, kw_only=True, slots=True)
class Finding:
    """Evidence for or against a kind of fault in a service.

    Attributes:
        signal: The kind of telemetry that the evidence comes from.
        what: The observation as a sentence, which people read in the diagnosis.
        strength: How strong the evidence is, from -1 to 1. A positive value proposes the fault as a cause, and a
            negative value counts against it.
        since: When the observed event began. If it is None, the start of the incident is used.
    """

    service: str
    fault: FaultKind
    signal: FindingSignal
    what: str
    strength: float = 1.0
    since: datetime | None = None

    def __post_init__(self) -> None:
        for name, allowed in (("fault", get_args(FaultKind)), ("signal", get_args(FindingSignal))):
            if getattr(self, name) not in allowed:
                raise ValueError(f"the {name} of a finding is {getattr(self, name)!r}; use one of {', '.join(allowed)}")
        if not -1 <= self.strength <= 1:
            raise ValueError(f"the strength of a finding is {self.strength}; use a number from -1 to 1")


@dataclass(frozen=True, kw_only=True, slots=True)
class EvidenceRule:
    """A rule that contributes evidence to the diagnosis of real incidents.

    Attributes:
        weight: The rule's weight, which must be above 0 and at most 4. A finding of strength 1 multiplies the odds of
            its cause by `e ** weight`.
        find: A function that returns the findings in an incident's telemetry. Its result must depend only on that
            telemetry, and it must have no side effects.
    """

    weight: float
    find: Callable[[Observations], Iterable[Finding]]

    def __post_init__(self) -> None:
        if not 0 < self.weight <= MAX_WEIGHT:
            raise ValueError(f"the weight of a rule is {self.weight}; use a number above 0 and at most {MAX_WEIGHT:g}")


@runtime_checkable
class Controller(Protocol):
    """The interface through which a plugin applies actions to one system.

    Incident Commander decides whether an action runs, records the action, and checks its result.
    """

    def offers(self) -> Iterable[tuple[ActionName, str]]:
        """Return the actions that this controller can run, as (action, service) pairs.

        This method is called once, at startup.
        """

    def state(self, action: Action) -> JsonObject:
        """Return the current values of the settings that the action changes.

        Do not include any other values, because the result is stored and shown to people.
        """

    def goal(self, action: Action, state: JsonObject) -> JsonObject:
        """Return the values that the `state` method should return once the action has been applied.

        Raise ActionFailed if the action is not possible.
        """

    def apply(self, action: Action, goal: JsonObject, token: str) -> None:
        """Change the system so that its state matches `goal`.

        For a rollback, `goal` is the state from before the action. This method is called at most once for each `token`.
        However, a call that raises ActionFailed may be repeated, because that error means that nothing was changed.
        """


@dataclass(frozen=True, kw_only=True, slots=True)
class ActionExecutor:
    """A plugin that runs catalogue actions on a system that Incident Commander does not support natively.

    Attributes:
        connect: A function that returns a controller, or None if the plugin's options do not configure a controller. It
            is called once, at startup, and must not use the network.
    """

    connect: Callable[[Options], Controller | None]
