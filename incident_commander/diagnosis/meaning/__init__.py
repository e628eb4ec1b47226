"""Works out what a series measures from the naming conventions of Prometheus and OpenTelemetry."""

from .grammar import Measure, failure_pattern, measure_of, outcome_label, peer_labels
from .lexicon import MeasureKind
from .pairs import Pair, pairs_among

__all__ = [
    "Measure",
    "MeasureKind",
    "Pair",
    "failure_pattern",
    "measure_of",
    "outcome_label",
    "pairs_among",
    "peer_labels",
]
