"""Collects the symptoms of a problem, which are the observations that a change has to explain.

A symptom is an observation with a topic. It need not be a fault: a doubled request rate is a symptom of more retries.
"""

from collections.abc import Iterable

from ..anomalies.deviations import Deviation
from ..meaning.topics import load_topics
from ..words import describe_deviation
from .observation import Observation


def find_symptoms(observations: Iterable[Observation], deviations: Iterable[Deviation]) -> list[Observation]:
    """Return the symptoms in error messages and in metrics, the earliest first.

    The symptoms in metrics come from the deviations, because the observations of a series only cover the large
    movements that identify a fault.
    """
    messages = [each for each in observations if each.series is None and each.topic]
    anomalies = [_anomaly(deviation) for deviation in deviations if _is_symptom(deviation)]
    return sorted((*messages, *anomalies), key=lambda each: (each.since, each.source, each.topic, each.what))


def _is_symptom(deviation: Deviation) -> bool:
    topic = deviation.meaning.topic
    if topic is None or not deviation.ongoing:
        return False
    has_fallen = deviation.excursion.direction == "down"
    is_worse = has_fallen == load_topics()[topic].is_worse_when_lower
    # A change can cause both a surge and a loss of traffic.
    return deviation.harmful or is_worse or topic == "traffic"


def _anomaly(deviation: Deviation) -> Observation:
    return Observation(
        kind="anomaly",
        about=deviation.series.service,
        source=deviation.series.service,
        signal="metrics",
        what=describe_deviation(deviation).removesuffix("."),
        since=deviation.onset,
        size=min(1.0, deviation.score),
        series=deviation.series,
    )
