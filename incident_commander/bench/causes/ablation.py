"""Measures what each evidence rule adds, by setting its weight to zero."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence

import numpy as np

from incident_commander.core.telemetry import FloatArray
from incident_commander.diagnosis.learning.fitting import TrainingExample
from incident_commander.diagnosis.weights import Weights, load_prior_weights

from .report import Ablation


def measure_rule_effects(
    examples: Sequence[tuple[str, TrainingExample]], weights: Mapping[str, Weights]
) -> tuple[Ablation, ...]:
    """Return the effect of every rule, starting with the most useful. The weights are not fitted again.

    Args:
        examples: Pairs of a set's name and an example.
        weights: The weights to use for each set.
    """
    changes: defaultdict[str, list[tuple[str, FloatArray]]] = defaultdict(list)
    for set_name, example in examples:
        used = weights[set_name]
        scores = np.array([row.score(used) for row in example.rows])
        whole = score_top_cause(example, scores)
        for rule in {rule for row in example.rows for rule, strength in row.strengths.items() if strength}:
            strengths = np.array([row.strengths.get(rule, 0.0) for row in example.rows])
            changes[rule].append((set_name, score_top_cause(example, scores - used[rule] * strengths) - whole))
    sizes = Counter(set_name for set_name, _ in examples)
    rules = (_summarise_ablation(rule, changes[rule], sizes) for rule in load_prior_weights())
    return tuple(sorted(rules, key=lambda each: (-each.log_loss, each.rule)))


def score_top_cause(example: TrainingExample, scores: FloatArray) -> FloatArray:
    """Score the top cause: whether its service is right, whether its kind is right too, and the log loss in nats."""
    causes = [i for i, row in enumerate(example.rows) if row.service is not None]
    first = example.rows[max(causes, key=lambda i: scores[i])] if causes and example.service else None
    service = first is not None and first.service in (example.service, *example.also_right)
    kind = service and first is not None and first.fault in example.kinds
    _, right = example.right_rows()
    return np.array([service, kind, np.logaddexp.reduce(scores) - np.logaddexp.reduce(scores[right])])


def _summarise_ablation(rule: str, changes: Sequence[tuple[str, FloatArray]], sizes: Counter[str]) -> Ablation:
    service, kind, log_loss = sum((change for _, change in changes), np.zeros(3))
    by_set = {name: sum(change[2] for of, change in changes if of == name) / size for name, size in sizes.items()}
    most = max(by_set, key=lambda name: abs(by_set[name]))
    return Ablation(
        rule=rule,
        applies=len(changes),
        service=round(service),
        kind=round(kind),
        log_loss=log_loss / sizes.total(),
        most_affected=most if by_set[most] else None,
        its_log_loss=by_set[most],
    )
