"""Chooses which catalogue actions to offer a person when a model suggests a cause."""

from collections.abc import Iterator

from ..actions.catalogue import Catalogue, OutOfBounds
from ..analysis.first_symptoms import FirstSymptoms, alert_spans
from ..domain.model_investigation import SuggestedCause
from ..domain.plan import Action, ActionName, Argument
from ..domain.ports import Environment
from ..domain.telemetry import Change, Observations

MOST_ACTIONS = 3


def actions_for(
    cause: SuggestedCause, seen: Observations, catalogue: Catalogue, environment: Environment
) -> tuple[Action, ...]:
    """Return the actions that can fix this kind of fault and can run on the service, reversible ones first."""
    if environment.executor is None or not cause.is_monitored:
        return ()
    found: list[Action] = []
    for name, arguments in _fitting(cause, seen, catalogue):
        try:
            action = catalogue.action(name, cause.service, arguments)
        except OutOfBounds:
            continue  # It needs an argument that only a person can give.
        if environment.offers(action):
            found.append(action)
    return tuple(found[:MOST_ACTIONS])


def _fitting(
    cause: SuggestedCause, seen: Observations, catalogue: Catalogue
) -> Iterator[tuple[ActionName, dict[str, Argument]]]:
    releases = [each for each in seen.changes if each.service == cause.service and each.kind in ("deploy", "config")]
    first = FirstSymptoms(alert_spans(seen.alerts, seen))
    releases = [each for each in releases if not first.precede(each)]
    releases.sort(key=lambda each: (_is_cited(each, cause), each.at), reverse=True)
    if releases and (_is_cited(releases[0], cause) or cause.fault in ("bad_deploy", "bad_config")):
        yield "rollback", {"reference": releases[0].reference}
    kind = seen.topology.kind_of(cause.service)
    for name, spec in sorted(catalogue.proposed.items(), key=lambda each: not each[1].reversible):
        fits = cause.fault in spec.addresses or (name == "restart" and cause.fault == "unknown")
        if fits and name != "rollback" and (kind in (*spec.target_kinds, "unknown") or spec.any_workload):
            yield name, {}


def _is_cited(change: Change, cause: SuggestedCause) -> bool:
    text = f"{change.reference} {change.summary}\n{change.detail}"
    lines = (each.line.removeprefix(f"{each.service or '-'}: ") for each in cause.citations)
    return any(change.reference in line or line in text for line in lines)
