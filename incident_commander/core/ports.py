"""Defines the ports, which are the interfaces between the agents and their environment.

Agents use ports to access telemetry, actions, policy, approvals, notifications and memory.

When a source cannot be read, its port raises SourceUnavailable instead of returning an empty result. The response
workflow records the failure as a gap. A partial result is returned as Incomplete, or as a Topology with gaps.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Protocol, runtime_checkable

from .alarm import AlarmIdentity, AlarmReading
from .alert import Alert
from .aws.account import AccountSnapshot
from .base import RunId, ServiceName
from .diagnosis.findings import DefectFix, Impact, Prediction, PredictionOutcome
from .diagnosis.memory import Remembered, Similar
from .diagnosis.risk import CapacityPort
from .diagnosis.scores import Scores
from .event import Update
from .extensions.choice import PluginChoice
from .files.sections import SECTIONS, SectionName
from .fixes.ballot import Voter
from .fixes.plan import Action, ApprovalAnswer, Authorisation, Check, Plan, Receipt, TouchedService
from .fixes.policy import Circumstances, Notice
from .fixes.runbooks import ServiceRunbook
from .fixes.voter_faults import VoterFault
from .hosts import HostState
from .incident import ClockKind, Incident
from .kubernetes import ClusterState
from .record import Comparison
from .telemetry import (
    PRODUCTION,
    AlertSignal,
    Change,
    Details,
    Firing,
    Gap,
    LogRecord,
    MetricSeries,
    QueryResult,
    Span,
    Suspect,
    Topology,
    Window,
    get_result_gaps,
)
from .traits import LIVE, Traits

RAISE_LIMIT = "request a higher limit for the account"
"""The advice that marks a gap or an error as caused by AWS throttling."""


class SourceUnavailable(Exception):
    """Raised when a telemetry source cannot be read.

    `gaps` lists every reason and how to fix it. `gap` is the first entry in `gaps`.
    """

    def __init__(self, gap: Gap, *more: Gap) -> None:
        super().__init__(gap.reason)
        self.gap = gap
        self.gaps = (gap, *more)


async def read_or[T, D](gaps: list[Gap], read: Callable[[], Awaitable[T]], otherwise: D) -> T | D:
    """Return a source's result, or `otherwise` if the source is unavailable. Any gaps are appended to `gaps`.

    `read` is a function because a task can be cancelled before it starts. A coroutine would then never be awaited.
    """
    try:
        found = await read()
    except SourceUnavailable as error:
        gaps.extend(error.gaps)
        return otherwise
    gaps.extend(get_result_gaps(found))
    return found


class NotConfigured(SourceUnavailable):
    """Raised when no source is configured for a kind of telemetry. This is not treated as a failure."""


class Clock(Protocol):
    """The clock of an incident. A simulated clock advances either on request or at a multiple of real time."""

    @property
    def kind(self) -> ClockKind: ...

    async def now(self) -> datetime: ...

    def translate(self, stamp: datetime) -> datetime:
        """Convert an alert source's timestamp to this clock.

        The timestamp changes only if a demo run is running faster than real time.
        """

    async def advance_to(self, moment: datetime) -> None:
        """Return as soon as the clock has reached `moment`. It is safe to call this again with the same moment.

        A stopped simulated clock jumps to that moment. With a running simulated clock or the wall clock, this method
        waits.
        """


class MetricsPort(Protocol):
    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        """Return all metric series that have a sample inside the window."""


@runtime_checkable
class AlertRulesPort(Protocol):
    async def signals(
        self, alerts: Sequence[Alert], window: Window, metrics: Sequence[MetricSeries]
    ) -> tuple[AlertSignal | None, ...]:
        """Return the time series that each alert's rule evaluates in the window.

        An alert's entry is None if this source does not know its rule.

        Args:
            metrics: The series that were already read for this window.
        """


@runtime_checkable
class FiringsPort(Protocol):
    async def firings(self, window: Window) -> tuple[Firing, ...]:
        """Return the periods in which alerts fired, according to the monitoring system's own history."""


@runtime_checkable
class DetailsPort(Protocol):
    async def details(self, suspects: Sequence[Suspect], window: Window) -> Details:
        """Return additional series for the suspected services, beyond those that `MetricsPort` provides.

        A source may limit the number of series that it returns.
        """


class QueryFailed(Exception):
    """Raised when a query is rejected or has no result.

    The message explains why to the query's author, in whole sentences.
    """


@runtime_checkable
class QueryPort(Protocol):
    async def query(self, promql: str, window: Window) -> QueryResult:
        """Evaluate an untrusted PromQL query over the window.

        Raises:
            QueryFailed: The query failed, or was rejected because it might be too expensive or return values that were
                not measured.
        """


class LogsPort(Protocol):
    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        """Return the log records inside the window, oldest first."""


@runtime_checkable
class RoutineLogsPort(Protocol):
    async def routine_logs(self, suspect: Suspect, window: Window) -> tuple[LogRecord, ...]:
        """Return a service's lines other than errors and warnings, which `LogsPort` may not have read."""


class TracesPort(Protocol):
    async def traces(self, window: Window) -> tuple[Span, ...]:
        """Return a sample of the spans that start inside the window."""


class ChangesPort(Protocol):
    async def changes(self, window: Window) -> tuple[Change, ...]:
        """Return the window's deployments, commits and changes to flags, configuration or scaling, oldest first."""


class TopologyPort(Protocol):
    async def topology(self) -> Topology:
        """Return the current call graph of the services."""


@runtime_checkable
class KnownTopologyPort(Protocol):
    async def known_topology(self) -> Topology:
        """Return the call graph without waiting for services to be discovered. Alerts are grouped with this."""


@runtime_checkable
class NamesPort(Protocol):
    async def service_names(self) -> Topology:
        """Return a topology with the aliases of services, and the names that are not services. This never fails."""


class ClusterPort(Protocol):
    async def cluster(self) -> tuple[ClusterState, ...]:
        """Return a current snapshot of each Kubernetes cluster. Secrets are not included."""


@runtime_checkable
class AlarmStatePort(Protocol):
    async def read_alarm(self, alarm: AlarmIdentity) -> AlarmReading | None:
        """Return the present state of a CloudWatch alarm, or None if this source does not have that alarm."""


class AccountPort(Protocol):
    async def resources(self, services: Sequence[ServiceName], window: Window) -> tuple[AccountSnapshot, ...]:
        """Return the current state of the AWS resources of some services and their neighbours, without secrets.

        If not everything can be read, the first services take precedence.
        """


@dataclass(frozen=True, slots=True)
class HostsReading:
    """The state of some hosts, and the topology with the services and calls that the hosts have reported."""

    topology: Topology
    hosts: tuple[HostState, ...]
    gaps: tuple[Gap, ...]


class HostsPort(Protocol):
    """The host probes. Only `read` chooses hosts, so that one limit covers a whole diagnosis."""

    async def read(self, topology: Topology, alerts: Sequence[Alert], window: Window) -> HostsReading:
        """Return the present state of the hosts that matter to some alerts, with their history since the window began.

        A host that gives no report is listed too, and has a gap.
        """

    async def logs(
        self, hosts: Sequence[HostState], services: Sequence[ServiceName], window: Window
    ) -> tuple[LogRecord, ...]:
        """Return the lines of all levels that some services wrote on these hosts. Earlier services go first."""

    async def changes(self, hosts: Sequence[HostState], window: Window) -> tuple[Change, ...]:
        """Return the changes on these hosts in a window, which may be earlier than their reports go back."""


class ImpactPort(Protocol):
    async def impact(self, window: Window) -> Impact:
        """Return the impact on customers in the window, including its cost per minute."""


class Executor(Protocol):
    async def received(self, idempotency_key: str) -> Receipt | None:
        """Look up the receipt of the action with this idempotency key. Return None if there was no such action.

        Raises:
            OutcomeUnknown: An action with this key was started, but its result cannot be read at the moment.
        """

    async def execute(self, action: Action, idempotency_key: str) -> Receipt:
        """Carry out the action and return its receipt.

        A second call with the same key returns the first receipt, marked as `repeated`.

        Raises:
            ActionFailed: The action was rejected, and it is certain that nothing was changed.
            OutcomeUnknown: The action may have been carried out. Call again with the same key to find out.
        """


class ActionFailed(Exception):
    """Raised when an action was rejected and nothing was changed. The message gives the reason and the fix."""

    reason = ""
    """The message without the statement that nothing was changed, if it has one."""

    @classmethod
    def without_change(cls, reason: object) -> ActionFailed:
        """Return the error with a message that also says that nothing was changed."""
        error = cls(f"nothing was changed: {reason}")
        error.reason = str(reason)
        return error


class CallFailed(Exception):
    """Raised when a call to the target system of an action fails.

    Attributes:
        nothing_done: Whether it is certain that the call changed nothing.
        is_unreachable: Whether the target could not be reached or was too busy, as opposed to refusing the call.
    """

    nothing_done: bool = True
    is_unreachable: bool = False


class OutcomeUnknown(Exception):
    """Raised when an action may have been carried out but its result cannot be read. The message says what to check.

    It is safe to repeat the call with the same key, because the executor reads the current state first.
    """


class Policy(Protocol):
    def authorise(self, incident: Incident, plan: Plan, circumstances: Circumstances) -> Authorisation:
        """Decide whether the plan may run for this incident, and whether a person must approve it.

        Plans are denied by default.
        """

    def notices(self, now: datetime) -> tuple[Notice, ...]:
        """Return the change freezes and maintenance windows that are active at the time `now`."""


class Approver(Protocol):
    """Answers approval requests immediately. Demo runs use it to simulate an operator."""

    async def answer(self, incident: Incident, plan: Plan, asked_at: datetime) -> ApprovalAnswer:
        """Answer an approval request. The answer is timestamped with the incident's clock."""


class Notifier(Protocol):
    async def send(self, update: Update) -> Update:
        """Send the update, and return it with the results in `delivered_to` and `failures`."""


class MemoryPort(Protocol):
    """Stores and searches past incidents.

    The local implementation is built from the ledger and never waits for another service.
    """

    async def remember(self, outcome: Remembered) -> None:
        """Store how an incident ended. Storing the same incident again changes nothing."""

    async def similar(self, symptoms: Sequence[str], limit: int, run: RunId | None) -> tuple[Similar, ...]:
        """Return the past incidents whose symptoms are most similar to the given ones, best match first.

        Args:
            run: The demo run of the current incident, or None for a real incident.
        """


class HindsightPort(Protocol):
    """Provides information that is available only after an incident has ended.

    Response stages that run before `learn` must not call this port.
    """

    async def score(self, incident: Incident, predictions: tuple[Prediction, ...]) -> Scores:
        """Return whether each prediction would have come true if nobody had responded to the incident."""

    async def compare(self, incident: Incident, predictions: tuple[Prediction, ...]) -> Comparison | None:
        """Compare the incident's duration and cost with the results that other responders would have achieved.

        Return None if that cannot be determined.
        """


class NoHindsight:
    """The HindsightPort for an environment in which an incident cannot be replayed. It scores and compares nothing."""

    async def score(self, incident: Incident, predictions: tuple[Prediction, ...]) -> Scores:
        reason = "A real incident cannot show what would have happened without a response."
        return Scores(
            outcomes=tuple(
                PredictionOutcome(prediction=prediction.reference(), outcome="unscored", reason=reason)
                for prediction in predictions
            )
        )

    async def compare(self, incident: Incident, predictions: tuple[Prediction, ...]) -> Comparison | None:
        return None


async def _never() -> bool:
    return False


class HostServicesPort(Protocol):
    """The state of services on the hosts that actions can change."""

    async def running(self, check: Check) -> MetricSeries:
        """Return a series that is 1 since all of a check's `units` have been running. Raises SourceUnavailable."""


class Listing(Protocol):
    """The AWS resources that actions may change."""

    def types_of(self, service: ServiceName) -> frozenset[str]:
        """Return the types of a service's resources."""

    def lists(self, action: Action) -> bool:
        """Return whether a resource is listed for an action on its target."""

    def is_discovered(self, action: Action) -> bool:
        """Return whether an action would change a resource that was found by its tag, and that nobody has listed."""

    async def refresh(self) -> None:
        """Load the resources that any worker has discovered."""

    def list_sharers(self, action: Action) -> list[TouchedService]:
        """Return the other services for which the resource of an action is listed."""

    def would_miss(self, action: Action, fix: DefectFix) -> bool:
        """Return whether the action would change a different resource than the one that the fix is for."""

    def explain_unlisted(self, action: Action, fix: DefectFix | None, *, is_saved: bool) -> str:
        """Return what to change so that an action has a resource, or an empty string if no resource supports it."""

    def mark_changeable(self, state: AccountSnapshot) -> AccountSnapshot:
        """Return the state of an account with the values that `change_resource` may give its settings."""


@dataclass(frozen=True, slots=True)
class Environment:
    """The environment of an incident, which is either the live environment or a demo run.

    The lifecycle calls these ports. Agents receive only the resulting observations.

    Attributes:
        executor: Runs actions. If it is None, every plan that has an action is refused.
        approver: Answers approval requests automatically. None if a real person must answer them.
        stage_seconds: The assumed duration of each stage. A stopped simulated clock is advanced by these amounts. Empty
            for other clocks.
        offers: A function that takes an action and returns whether this environment has a resource for it.
        explain_not_live: A function that names the setting which would make an offered action really run, or returns
            an empty string if it does. None if there are no dry runs.
        is_policy_saved: Whether no file defines the policy, so that the table of allowed fixes can change it.
        rules: The sources that provide alert rules, in order of preference.
        details: The sources that can list all series of a service.
        clusters: The Kubernetes clusters.
        accounts: The AWS accounts, one for each region.
        listing: The listed and the discovered AWS resources, or None if there is no resources file.
        read_runbooks: Returns the runbooks that the resources file describes. None if it describes none.
        queries: The sources that evaluate PromQL, in order of preference.
        routine_logs: The sources that can read the routine log lines of one service.
        capacities: The sources that can be scanned for risks.
        hosts: The host probes. None if there is no hosts file.
        host_services: Verifies actions on hosts. None if there is no hosts file.
        traits: How incidents in this environment are handled. The value must equal what `get_environment_traits`
            returns for the environment.
        voter_faults: The faults to inject into the voters. If it is None, the faults injected by operators are used.
        is_shut_down: A function that returns whether the environment has ended permanently, in which case its open
            incidents must be closed.
        plugins: Selects the plugins whose evidence rules are used in diagnoses. If it is None, only the built-in rules
            are used.
        with_accounts: A function that takes this environment and the IDs of AWS accounts, and returns it without the
            sources of all other accounts. None if there is no more than one source of AWS.
        with_environment: A function that takes this environment and a name such as `staging`, and returns it with the
            metrics and logs of that name instead of production's. None if no source has a choice left.
        configuration: A digest of the policy and of the systems that actions can change.
        file_sections: The sections that files define. The others are changed on the Setup page.
        find_successor: Applies any change of the configuration, and returns the environment that has replaced this one,
            or None if none has. None if the configuration cannot change.
        offers_copies: Returns whether a command that nothing may run is offered for a person to copy.
    """

    clock: Clock
    metrics: MetricsPort
    logs: LogsPort
    traces: TracesPort
    changes: ChangesPort
    topology: TopologyPort
    impact: ImpactPort
    executor: Executor | None
    policy: Policy
    approver: Approver | None
    stage_seconds: dict[str, float]
    offers: Callable[[Action], bool] = lambda _: True
    rules: tuple[AlertRulesPort, ...] = ()
    details: tuple[DetailsPort, ...] = ()
    clusters: tuple[ClusterPort, ...] = ()
    queries: tuple[QueryPort, ...] = ()
    traits: Traits = LIVE
    hindsight: HindsightPort = field(default_factory=NoHindsight)
    voter_faults: Mapping[Voter, VoterFault] | None = None
    is_shut_down: Callable[[], Awaitable[bool]] = _never
    plugins: PluginChoice | None = None
    accounts: tuple[AccountPort, ...] = ()
    with_accounts: Callable[[Environment, frozenset[str]], Environment] | None = None
    capacities: tuple[CapacityPort, ...] = ()
    listing: Listing | None = None
    host_services: HostServicesPort | None = None
    routine_logs: tuple[RoutineLogsPort, ...] = ()
    hosts: HostsPort | None = None
    explain_not_live: Callable[[Action], Awaitable[str]] | None = None
    is_policy_saved: bool = False
    read_runbooks: Callable[[], Awaitable[tuple[ServiceRunbook, ...]]] | None = None
    configuration: str = ""
    file_sections: frozenset[SectionName] = frozenset(SECTIONS)
    find_successor: Callable[[], Awaitable[Environment | None]] | None = None
    offers_copies: Callable[[], bool] = lambda: True
    with_environment: Callable[[Environment, str], Environment] | None = None

    def narrow_to(self, incident: Incident) -> Environment:
        """Return this environment with the metrics and logs of the place where an incident is, such as staging.

        An incident whose alerts name no environment is assumed to be in production.
        """
        name = incident.scope.get("environment") or PRODUCTION
        return self.with_environment(self, name) if self.with_environment and name != PRODUCTION else self


class EnvironmentClosed(Exception):
    """Raised when a demo run's simulation has been stopped. To continue, request the run's environment again."""


class UnknownDemoRun(Exception):
    """Raised when no demo run has the given ID."""


class Environments(Protocol):
    async def environment(self, run: RunId | None) -> Environment:
        """Return the environment of a demo run, or the live environment if `run` is None.

        Raises:
            UnknownDemoRun: There is no such run.
        """
