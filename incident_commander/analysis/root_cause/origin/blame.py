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

from ...call_graph import reached_from
from .excess_errors import Excess

_MOVES_ON = 0.98
"""The probability that the walk moves on from a service whose excess is fully explained by its callees.

The value is below 1, so that a walk through a cycle of calls eventually ends.
"""
_NEWCOMER = 0.4
"""The factor that reduces the blame of a callee that was never called before the problem.

In that case the usual cause is that the caller has begun to call the wrong service.
"""
_SURE_ERRORS = 4.0
"""The threshold, in standard errors, at which a callee's excess is unlikely to be a coincidence.

This applies even if the excess is small compared with that of the caller.
"""

Calls = Mapping[str, frozenset[str]]
_RESOURCE = re.compile(r"^(?P<name>.+)_AWS::\w+::\w+$")
_CLIENT = "_client"


def blame_of(calls: Calls, target: str, nodes: tuple[str, ...], excess: Excess) -> dict[str, float]:
    """Return the probability that the walk from the target ends at each node. The probabilities sum to 1.

    Nodes that represent the same resource are merged. The walk passes through nodes without metrics to their callees.
    """
    column = {node: i for i, node in enumerate(nodes)}
    reached = (target, *reached_from(target, calls))
    amount = _amounts(calls, reached, column, excess)
    index = {node: i for i, node in enumerate(reached)}
    move = np.zeros((len(reached), len(reached)))
    for node in reached:
        below = {c: amount[c] for c in sorted(callees_seen(calls, node, amount)) if amount[c] > 0.0}
        if not below:
            continue
        within = max(amount.get(node, 0.0), sum(below.values()))
        times = excess.times(column[node]) if node in column else 1.0
        accident = sum(part * _accident(excess, column[c], times) for c, part in below.items()) / sum(below.values())
        left = (within - sum(below.values())) * accident
        for callee, part in below.items():
            patience = _MOVES_ON * (_NEWCOMER if excess.new[column[callee]] else 1.0)
            move[index[node], index[callee]] = patience * part / (left + sum(below.values()))
    visits = np.zeros(len(reached))
    visits[index[target]] = 1.0
    entered = np.flatnonzero(visits + move.sum(axis=0))  # few of a large graph
    visits[entered] = np.linalg.solve(np.eye(entered.size) - move[np.ix_(entered, entered)].T, visits[entered])
    ends = visits * (1.0 - move.sum(axis=1))
    resources = resources_of({*calls, *nodes})
    blame: dict[str, float] = defaultdict(float)
    for node, part in zip(reached, ends.tolist(), strict=True):
        blame[resources.get(node, node)] += part
    return dict(blame)


def callees_seen(calls: Calls, node: str, metered: Container[str]) -> frozenset[str]:
    """Return the callees that have metrics. A callee without metrics is replaced by its own callees."""
    found: set[str] = set()
    passed = {node}
    ahead = sorted(calls.get(node, frozenset()))
    while ahead:
        callee = ahead.pop()
        if callee in passed:
            continue
        passed.add(callee)
        if callee in metered:
            found.add(callee)
        else:
            ahead.extend(sorted(calls.get(callee, frozenset())))
    return frozenset(found)


def _amounts(calls: Calls, reached: tuple[str, ...], column: Mapping[str, int], excess: Excess) -> dict[str, float]:
    """Return the excess latency or errors of each node.

    A noisy metric can hide a node's excess. Each node's excess is therefore raised to match the largest significant
    excess among its callees, but not beyond the node's own margin of error.
    """
    amount = {node: float(excess.total[i]) for node, i in column.items()}
    sure = {node: amount[node] if excess.deviation[i] >= _SURE_ERRORS else 0.0 for node, i in column.items()}
    for node in [*reversed(reached)] * 2:
        if node in column:
            below = max((sure[c] for c in callees_seen(calls, node, column)), default=0.0)
            passed = min(below, float(excess.most[column[node]]))
            sure[node] = max(sure[node], passed)
            amount[node] = max(amount[node], passed)
    return amount


def _accident(excess: Excess, callee: int, times: float) -> float:
    """Return the probability that a callee's excess is a coincidence and that its caller is at fault."""
    deviation = max(float(excess.deviation[callee]), 1e-9)
    return min(1.0, max(times / excess.times(callee), (_SURE_ERRORS / deviation) ** 2))


def resources_of(nodes: Iterable[str]) -> dict[str, str]:
    """Map each node that is an alias of a resource to that resource.

    AWS X-Ray shows a service as several nodes (X-Ray developer guide, "Viewing and filtering the trace map" and "Lambda
    and X-Ray"). `NAME_client` represents its external callers, an untyped `NAME` represents the data that the service's
    own code reported, and `NAME_AWS::<product>::<resource>` is the resource that runs it. Other nodes are omitted, as
    are nodes whose name matches several resources.
    """
    listed = sorted(set(nodes))
    resources: dict[str, list[str]] = {}
    for node in listed:
        if (match := _RESOURCE.match(node)) is not None:
            resources.setdefault(match["name"], []).append(node)
    views = {node: resources.get(node.removesuffix(_CLIENT), []) for node in listed}
    return {node: found[0] for node, found in views.items() if len(found) == 1 and found[0] != node}
