"""Adds a safety check for an alert that a fix has caused. Such an alert cannot be known when the plan is made."""

from collections.abc import Callable
from datetime import datetime
from functools import partial

from incident_commander.core.alert import SEVERITIES, Alert
from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.plan import CheckOutcome, Plan, Receipt, Registered
from incident_commander.core.ports import FiringsPort, read_or
from incident_commander.core.telemetry import Firing, Gap, Topology, Window
from incident_commander.diagnosis.call_graph import find_reachable_services
from incident_commander.fixes import verification

from ..collecting.alert_signals import list_alerts_firing_at, read_alert_signals
from ..collecting.observe import LOOKBACK
from ..stage_context import StageContext


class NewAlertWatch:
    """Watches the alerts that begin after a fix, on its targets or their callers, in whichever incident they are.

    An alert only says which signal to read. The signal, as the monitoring system reports it, decides.

    Attributes:
        has_suspect: Whether the last look found a signal that was healthy before the fix, and is unhealthy now.
    """

    def __init__(
        self, context: StageContext, plan: Plan, receipt: Receipt, is_sender_authenticated: Callable[[Alert], bool]
    ) -> None:
        self.has_suspect = False
        self._context = context
        self._plan = plan
        self._receipt = receipt
        self._is_sender_authenticated = is_sender_authenticated
        self._services: set[ServiceName] = set()

    async def find_harm(self, now: datetime) -> CheckOutcome | None:
        """Record and return a failed safety check if the fix has clearly caused an alert."""
        context, self.has_suspect = self._context, False
        if not context.environment.rules or not (alerts := await self._list_new_alerts(now)):
            return None
        window = Window(start=context.incident.began_at - LOOKBACK, end=now)
        signals = await read_alert_signals(context.environment.rules, alerts, window, ())
        self._context.note_gaps(signals.gaps)
        for signal in signals:
            if guard := verification.build_new_alert_guard(signal, self._receipt):
                self.has_suspect = True
                if outcome := verification.judge_new_alert_guard(guard, signal, self._receipt, now):
                    await self._record_failure(guard, outcome)
                    return outcome
        return None

    async def _list_new_alerts(self, now: datetime) -> list[Alert]:
        """Return the new alerts, except those milder than the problem. To trade it for one of them is no harm."""
        began = self._receipt.received_at
        self._services = self._services or await list_exposed_services(self._context, self._plan)
        begun = await self._context.list_alerts_begun(self._services, began, now)
        firings = [] if all(map(self._is_sender_authenticated, begun)) else await self._read_firings(now)
        alerts = {alert.fingerprint: alert for alert in begun if self._is_genuine(alert, firings)}
        if not alerts:
            return []
        earlier = (alert for alert in await self._context.list_watched_alerts() if alert.starts_at <= began)
        worst_rank = min((SEVERITIES.index(alert.severity) for alert in earlier), default=len(SEVERITIES))
        severe = [alert for alert in alerts.values() if SEVERITIES.index(alert.severity) <= worst_rank]
        return list_alerts_firing_at(severe, now)

    def _is_genuine(self, alert: Alert, firings: list[Firing]) -> bool:
        """Return whether the sender is authenticated, or the monitoring system lists the alert for such a service."""
        same = (firing.labels for firing in firings if firing.labels.items() <= alert.labels.items())
        is_listed = any(not self._services.isdisjoint(labels.values()) for labels in same)
        return is_listed or self._is_sender_authenticated(alert)

    async def _read_firings(self, now: datetime) -> list[Firing]:
        firings: list[Firing] = []
        gaps: list[Gap] = []
        window = Window(start=self._receipt.received_at, end=now)
        for source in self._context.environment.rules:
            if isinstance(source, FiringsPort):
                firings += await read_or(gaps, partial(source.firings, window), ())
        self._context.note_gaps(gaps)
        return firings

    async def _record_failure(self, guard: Registered, outcome: CheckOutcome) -> None:
        """Register the guard together with its outcome, because a resumed stage looks up each outcome's check."""
        registered = (*self._context.findings.registered, guard)
        await note_registered_checks(self._context, self._plan, registered)
        await self._context.note("check.judged", "verification", outcome, name=str(len(registered) - 1))
        await self._context.flush()


async def list_exposed_services(
    context: StageContext, plan: Plan, *, with_dependencies: bool = False
) -> set[ServiceName]:
    """Return all names of a fix's targets and of their direct and indirect callers, and optionally dependencies."""
    gaps: list[Gap] = []
    topology = await read_or(gaps, context.environment.topology.topology, Topology())
    context.note_gaps(gaps)
    callers = {callee: frozenset(topology.callers(callee)) for _, callee in topology.calls}
    callees = {caller: frozenset(topology.callees(caller)) for caller, _ in topology.calls if with_dependencies}
    targets = {action.target for action in plan.actions}
    exposed = targets.union(*(find_reachable_services(name, calls) for name in targets for calls in (callers, callees)))
    return exposed | {ServiceName(alias) for alias, name in topology.main_names().items() if name in exposed}


async def note_registered_checks(context: StageContext, plan: Plan, registered: tuple[Registered, ...]) -> None:
    """Add the event that lists all checks of a plan, with their values before the action."""
    checks, before = [entry.check for entry in registered], [entry.before for entry in registered]
    await context.note("checks.registered", "verification", {"plan": plan.digest, "checks": checks, "before": before})
