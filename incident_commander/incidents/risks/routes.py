"""Finds the routes that risks take, and remembers them, because the same risks are checked every minute."""

from datetime import datetime

from incident_commander.alerts.naming.identity import identify_from_labels
from incident_commander.alerts.naming.stages import list_environment_names
from incident_commander.core.alert import Severity
from incident_commander.core.diagnosis.risk import Risk
from incident_commander.oncall.routes.route import Route
from incident_commander.oncall.routes.routing import RouteCriteria, Routing
from incident_commander.oncall.routes.routing_file import RoutingFile

ALERT_NAME = "Risk"
"""The alert name under which routes and silences match a risk."""

_Key = tuple[Severity, str, tuple[tuple[str, str], ...]]
_Match = tuple[RouteCriteria, Route]


class RiskRoutes:
    """The routes of the risks that were asked about in this round and in the one before.

    Attributes:
        may_page: Whether any route is paged for risks.
    """

    def __init__(self) -> None:
        self.may_page = False
        self._file: RoutingFile | None = None
        self._active: list[bool] = []
        self._earlier: dict[_Key, _Match] = {}
        self._current: dict[_Key, _Match] = {}

    def begin_round(self, routing: Routing, now: datetime) -> None:
        """Forget everything if the routes have changed, or if the hours of one have begun or ended."""
        routes = routing.file.routes if routing.file else ()
        active = [each.applies_at(now) for each in routes]
        self.may_page = any(each.page_risks_outside for each in routes)
        is_unchanged = routing.file is self._file and active == self._active
        self._earlier, self._current = self._current if is_unchanged else {}, {}
        self._file, self._active = routing.file, active

    def match(self, risk: Risk, severity: Severity, routing: Routing, now: datetime) -> _Match:
        """Return what routes and silences see of a risk as an alert of this severity, and the route that it takes."""
        if routing.file is not self._file:
            self.begin_round(routing, now)
        key = (severity, risk.service, tuple(risk.labels.items()))
        if (found := self._current.get(key) or self._earlier.get(key)) is None:
            criteria = _criteria(risk, severity)
            found = criteria, routing.route_for(criteria, now)
        self._current[key] = found
        return found


def _criteria(risk: Risk, severity: Severity) -> RouteCriteria:
    service = risk.original_service
    about, labels = identify_from_labels(risk.labels), {**risk.labels, "service": service}
    places = list_environment_names(about.environment or "", about.namespace or "", about.scope)
    return RouteCriteria(severity, (service,), places, ALERT_NAME, labels, about.environment or "")
