"""Decides whether an action suits the state of a service. Both the proposal and the vote use these rules."""

from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.diagnosis.anomalies.deviations import Deviation
from incident_commander.fixes.catalogue import Precondition

from ..signs import SIMULTANEOUS_SECONDS, Signs

WAITING_FAULTS: frozenset[FaultKind] = frozenset(("connection_pool_exhaustion",))
"""The kinds of fault that can result from waiting for a dependency."""
MAX_NORMAL_TRAFFIC_GROWTH = 1.2
"""The ratio of the current request rate to the usual one up to which the difference is ordinary variation."""
_MAX_DEMAND_TO_SCALE_OUT = 1.5
"""The ratio of demand to capacity above which doubling the instances would not be enough."""
_MIN_SATURATED_UTILISATION = 0.7
"""The utilisation of a CPU or queue from which requests start to wait, so that more capacity can help."""
_MIN_EXHAUSTED_UTILISATION = 0.85
"""The utilisation from which a pool counts as exhausted. It is below 1, because samples miss the peaks."""
_MIN_SCORE_WITHOUT_CAPACITY = 0.5
"""How abnormal a resource of unknown capacity must be to count as used up, in [0, 1]."""


def describe_unmet_precondition(signs: Signs, preconditions: tuple[Precondition, ...]) -> str:
    """Describe the first precondition that is not met, or return an empty string if all are met."""
    for precondition in preconditions:
        is_met, problem = _check(signs, precondition)
        if not is_met:
            return problem
    return ""


def outgrows_scaling(signs: Signs) -> bool:
    """Return whether a service would still be overloaded after scaling out."""
    return signs.demand > _MAX_DEMAND_TO_SCALE_OUT or signs.in_retry_storm


def _check(signs: Signs, precondition: Precondition) -> tuple[bool, str]:
    """Return whether a precondition is met, and the sentence to show if it is not."""
    service = signs.service
    match precondition:
        case "recent_deploy":
            is_met = any(each.at.timestamp() <= signs.onset + SIMULTANEOUS_SECONDS for each in signs.deploys)
            return is_met, f"There was no deployment of {service} before the problem began."
        case "saturated":
            is_met = any(_is_used_up(each, ("cpu", "queue"), _MIN_SATURATED_UTILISATION) for each in signs.deviations)
            return is_met, f"There is enough capacity in {service}."
        case "pool_exhausted":
            is_met = any(_is_used_up(each, ("pool",), _MIN_EXHAUSTED_UTILISATION) for each in signs.deviations)
            return is_met, f"No connection pool of {service} is exhausted."
        case "own_trouble":
            is_met = bool(signs.deviations) or any(lead.service == service for lead in signs.leads)
            return is_met, f"Nothing is abnormal in {service} itself."
        case "carries_traffic":
            return signs.carries_traffic, f"No traffic to {service} is measured."


def _is_used_up(deviation: Deviation, resources: tuple[str, ...], min_utilisation: float) -> bool:
    if deviation.meaning.resource not in resources or deviation.meaning.kind != "saturation":
        return False
    if deviation.fullness is None:
        return deviation.score >= _MIN_SCORE_WITHOUT_CAPACITY
    return deviation.fullness >= min_utilisation
