"""Loads `topics.toml`. A topic, such as `memory` or `crash`, is what a symptom is about, whichever signal shows it."""

from functools import cache
from pathlib import Path

from pydantic import Field

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml

TopicName = str


class Topic(Value):
    """One topic. `topics.toml` explains the fields."""

    specificity: float = Field(gt=0, le=1)
    is_worse_when_lower: bool = False


class _File(Value):
    topics: dict[TopicName, Topic]


@cache
def load_topics() -> dict[TopicName, Topic]:
    """Return all topics by name."""
    return load_toml(Path(__file__).with_name("topics.toml"), _File).topics


def get_topic_specificity(topic: TopicName | None) -> float:
    """Return how specifically a topic points to a cause, in [0, 1]. The result is 0 if there is no topic."""
    return load_topics()[topic].specificity if topic else 0.0
