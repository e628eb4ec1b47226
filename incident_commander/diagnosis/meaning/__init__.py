"""Works out what a series measures from the naming conventions of Prometheus and OpenTelemetry."""

from .grammar import Measure, find_outcome_label, get_failure_pattern, infer_metric_measure, list_peer_labels
from .lexicon import MeasureKind
from .pairs import Pair, find_metric_pairs

__all__ = [
    "Measure",
    "MeasureKind",
    "Pair",
    "find_metric_pairs",
    "find_outcome_label",
    "get_failure_pattern",
    "infer_metric_measure",
    "list_peer_labels",
]
