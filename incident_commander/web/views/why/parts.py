"""Defines what "Why?" shows besides the rows that it shares with other pages."""

from incident_commander.core.base import Value
from incident_commander.core.story import StoryCause, StoryFix

from ..recording.picture.view import PictureView
from ..vote.model import VoteView


class WhyView(Value):
    """The head, the picture and the vote of "Why?".

    Attributes:
        evidence_note, model_note: The line that stands for a part while the part is folded.
        votes: What the agents said about the story's fix, followed by their newest vote if that is another one.
        without_vote: Why there was no vote.
        runnable: The digests of the agents' fixes that a person can start now.
        guesses: Those of `runnable` that are for no known cause. They are not offered until their row is opened.
    """

    cause: StoryCause = StoryCause()
    fix: StoryFix = StoryFix()
    picture: PictureView = PictureView()
    evidence_note: str = ""
    model_note: str = ""
    votes: tuple[VoteView, ...] = ()
    without_vote: str = ""
    runnable: tuple[str, ...] = ()
    guesses: tuple[str, ...] = ()
