"""Follows added latency or errors down the call graph to the service where they originate.

Latency and failures propagate from callees to callers. A random walk starts at the alerting service and moves to each
callee in proportion to that callee's excess latency or errors. The probability of stopping at a service is proportional
to the excess that none of its callees explains. The walk is therefore an absorbing Markov chain. The walk is based on
MonitorRank (Kim et al. 2013). Added time and failed calls are passed from callee to caller, so the walk tends to stop
at the deepest service whose excess still explains its callers' excess.

A callee may also cause the unexplained remainder, through waiting, retries and timeouts. This possibility is weighed
against the chance that the callee's excess is a coincidence. A coincidence is less likely if the excess is
statistically significant. It is also less likely if the callee changed more than its caller, because the relative size
of an excess shrinks as it passes from callee to caller. An intermediate service whose metric is too noisy to show the
excess does not block the walk.
"""

import re
from collections import defaultdict
from collections.abc import Container, Iterable, Mapping

import numpy as np

from incident_commander.core.telemetry import FloatArray
from incident_commander.diagnosis.call_graph import find_reachable_services

from .excess_errors import Excess

Calls = Mapping[str, frozenset[str]]
"""The callees of each node."""

_MOVE_PROBABILITY = 0.98
"""The probability that the walk moves on from a service whose excess is fully explained by its callees.

The value is below 1, so that a walk through a cycle of calls eventually ends.
"""
_NEW_CALLEE_FACTOR = 0.4
"""The factor that reduces the blame of a callee that was never called before the problem.

In that case the usual cause is that the caller has begun to call the wrong service.
"""
_SIGNIFICANT_Z_SCORE = 4.0
"""The threshold, in standard errors, at which a callee's excess is unlikely to be a coincidence.

This applies even if the excess is small compared with that of the caller.
"""
_MIN_Z_SCORE = 1e-9
"""Replaces a z-score of zero or less in a division."""
_PROPAGATION_PASSES = 2
"""How often the excess is passed from callees to callers. The second pass covers callers that were visited first."""

_XRAY_RESOURCE = re.compile(r"^(?P<name>.+)_AWS::\w+::\w+$")
_XRAY_CLIENT_SUFFIX = "_client"


def compute_blame_shares(calls: Calls, target: str, nodes: tuple[str, ...], excess: Excess) -> dict[str, float]:
    """Return the probability that the walk from the target ends at each node. The probabilities sum to 1.

    Nodes that represent the same resource are merged. The walk passes through nodes without metrics to their callees.
    """
    columns = {node: column for column, node in enumerate(nodes)}
    reachable = (target, *find_reachable_services(target, calls))
    transitions = _transition_matrix(calls, reachable, columns, excess)
    resources = resources_of({*calls, *nodes})
    blame: dict[str, float] = defaultdict(float)
    for node, probability in zip(reachable, _stop_probabilities(transitions).tolist(), strict=True):
        blame[resources.get(node, node)] += probability
    return dict(blame)


def find_measured_callees(calls: Calls, node: str, measured: Container[str]) -> frozenset[str]:
    """Return the callees that have metrics. A callee without metrics is replaced by its own callees."""
    callees: set[str] = set()
    visited = {node}
    pending = list(calls.get(node, ()))
    while pending:
        callee = pending.pop()
        if callee in visited:
            continue
        visited.add(callee)
        if callee in measured:
            callees.add(callee)
        else:
            pending.extend(calls.get(callee, ()))
    return frozenset(callees)


def resources_of(nodes: Iterable[str]) -> dict[str, str]:
    """Map each node that is an alias of a resource to that resource.

    AWS X-Ray shows a service as several nodes (X-Ray developer guide, "Viewing and filtering the trace map" and "Lambda
    and X-Ray"). `NAME_client` represents its external callers, an untyped `NAME` represents the data that the service's
    own code reported, and `NAME_AWS::<product>::<resource>` is the resource that runs it. Other nodes are omitted, as
    are nodes whose name matches several resources.
    """
    distinct_nodes = sorted(set(nodes))
    resources_by_name: dict[str, list[str]] = {}
    for node in distinct_nodes:
        if match := _XRAY_RESOURCE.match(node):
            resources_by_name.setdefault(match["name"], []).append(node)
    aliases: dict[str, str] = {}
    for node in distinct_nodes:
        resources = resources_by_name.get(node.removesuffix(_XRAY_CLIENT_SUFFIX), [])
        if len(resources) == 1 and resources[0] != node:
            aliases[node] = resources[0]
    return aliases


def _transition_matrix(
    calls: Calls, reachable: tuple[str, ...], columns: Mapping[str, int], excess: Excess
) -> FloatArray:
    """Return the probability that the walk moves from each reachable node (row) to each other one (column)."""
    amounts = _excess_amounts(calls, reachable, columns, excess)
    positions = {node: position for position, node in enumerate(reachable)}
    transitions = np.zeros((len(reachable), len(reachable)))
    for node in reachable:
        callees = [callee for callee in sorted(find_measured_callees(calls, node, amounts)) if amounts[callee] > 0.0]
        for callee, probability in _move_probabilities(node, callees, amounts, columns, excess).items():
            transitions[positions[node], positions[callee]] = probability
    return transitions


def _move_probabilities(
    node: str, callees: list[str], amounts: Mapping[str, float], columns: Mapping[str, int], excess: Excess
) -> dict[str, float]:
    """Return the probability that the walk moves from a node to each of its callees that have an excess."""
    if not callees:
        return {}
    explained = sum(amounts[callee] for callee in callees)
    unexplained = max(amounts.get(node, 0.0), explained) - explained
    growth = excess.growth_factor(columns[node]) if node in columns else 1.0
    coincidental = sum(amounts[callee] * _coincidence(excess, columns[callee], growth) for callee in callees)
    # The node keeps the unexplained excess only to the extent that its callees' excess may be a coincidence.
    kept = unexplained * (coincidental / explained)

    probabilities = {}
    for callee in callees:
        discount = _NEW_CALLEE_FACTOR if excess.is_new[columns[callee]] else 1.0
        probabilities[callee] = _MOVE_PROBABILITY * discount * amounts[callee] / (kept + explained)
    return probabilities


def _stop_probabilities(transitions: FloatArray) -> FloatArray:
    """Return the probability that a walk from the first node stops at each node."""
    visits = np.zeros(len(transitions))
    visits[0] = 1.0
    # The walk enters few nodes of a large graph, so solving for only those is much faster.
    entered = np.flatnonzero(visits + transitions.sum(axis=0))
    among_entered = transitions[np.ix_(entered, entered)]
    visits[entered] = np.linalg.solve(np.eye(entered.size) - among_entered.T, visits[entered])
    return np.asarray(visits * (1.0 - transitions.sum(axis=1)))


def _excess_amounts(
    calls: Calls, reachable: tuple[str, ...], columns: Mapping[str, int], excess: Excess
) -> dict[str, float]:
    """Return the excess latency or errors of each node.

    A noisy metric can hide a node's excess. Each node's excess is therefore raised to match the largest significant
    excess among its callees, but not beyond the node's own margin of error.
    """
    amounts = {node: float(excess.total[column]) for node, column in columns.items()}
    significant = {
        node: amounts[node] if excess.z_score[column] >= _SIGNIFICANT_Z_SCORE else 0.0
        for node, column in columns.items()
    }
    deepest_first = [node for node in reversed(reachable) if node in columns]
    for _ in range(_PROPAGATION_PASSES):
        for node in deepest_first:
            largest = max((significant[callee] for callee in find_measured_callees(calls, node, columns)), default=0.0)
            inherited = min(largest, float(excess.upper_bound[columns[node]]))
            significant[node] = max(significant[node], inherited)
            amounts[node] = max(amounts[node], inherited)
    return amounts


def _coincidence(excess: Excess, callee: int, caller_growth: float) -> float:
    """Return the probability that a callee's excess is a coincidence and that its caller is at fault."""
    relative_growth = caller_growth / excess.growth_factor(callee)
    insignificance = (_SIGNIFICANT_Z_SCORE / max(float(excess.z_score[callee]), _MIN_Z_SCORE)) ** 2
    return min(1.0, max(relative_growth, insignificance))
