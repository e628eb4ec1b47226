"""Follows added latency or errors down the calls to the service where nothing below explains them.

Time and failures travel up the calls: a second added by a callee is a second in its caller, and a call that fails below
fails above. A random walk starts at the alerting service. It moves to a callee in proportion to the callee's own excess
and stops in proportion to what is left unexplained; where it stops is where the problem begins (an absorbing Markov
chain). The walk down the anomalous calls follows MonitorRank (Kim et al. 2013); weighted by conserved amounts and
absorbed by the unexplained rest, it stops at the deepest service that still explains its callers.

The rest may also be caused by the callee, through waiting, retries and time-outs. That is weighed against the callee's
excess being an accident. An accident is less likely the more the callee changed relative to its caller, since an excess
is diluted on its way up, and the more significant its excess is. A service in between whose own metric is too noisy to
show what passes through it does not refute this.
"""

from collections import defaultdict
from collections.abc import Container, Mapping

import numpy as np

from ..call_graph import reached_from
from .excess_errors import Excess
from .service_views import resources_of

_MOVES_ON = 0.98
"""Probability of moving on if callees explain everything; below 1, so that walks in cycles end."""
_NEWCOMER = 0.4
"""Blame of a callee that was never called before: usually its caller has begun to call the wrong service."""
_SURE_ERRORS = 4.0
"""Standard errors from which an excess counts as no accident, whatever its size relative to the caller's."""

Calls = Mapping[str, frozenset[str]]


def blame_of(calls: Calls, target: str, nodes: tuple[str, ...], excess: Excess) -> dict[str, float]:
    """Return the probability that the walk from the target ends at each node; sums to 1.

    Views of a resource count as the resource. Nodes without metrics are walked through to their callees.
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
    """Return the callees with metrics, including those reached through callees without metrics."""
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
    """Each node's excess, raised to that of its most significant callee as far as the node's own noise may hide it."""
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
    """How likely a callee's excess is an accident and its caller is at fault, in (0, 1]."""
    deviation = max(float(excess.deviation[callee]), 1e-9)
    return min(1.0, max(times / excess.times(callee), (_SURE_ERRORS / deviation) ** 2))
