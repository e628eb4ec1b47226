"""Tells the story of an incident: what is broken, why, how far the fix is, and what a person should do.

The story is a pure function of the ledger. Every page, message and report prints it, so they cannot contradict each
other. It is only for display: the policy and the API's other fields use the verdict of the diagnosis.
"""

from .building import STORY_EVENTS, build_message_story, build_story
from .cause import select_cause_events
from .model import (
    IN_PROGRESS,
    Certainty,
    FixState,
    RemedyPlace,
    Story,
    StoryCause,
    StoryCheck,
    StoryFix,
    StoryStep,
    StoryTeam,
    StoryUpdate,
)

__all__ = [
    "IN_PROGRESS",
    "STORY_EVENTS",
    "Certainty",
    "FixState",
    "RemedyPlace",
    "Story",
    "StoryCause",
    "StoryCheck",
    "StoryFix",
    "StoryStep",
    "StoryTeam",
    "StoryUpdate",
    "build_message_story",
    "build_story",
    "select_cause_events",
]
