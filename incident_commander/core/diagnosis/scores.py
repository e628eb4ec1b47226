"""Defines the scores that record whether an incident's predictions came true."""

from ..base import Digest, Value
from .findings import PredictionOutcome


class Scores(Value):
    """The outcomes of an incident's predictions. This is the payload of `predictions.scored`.

    Attributes:
        happened: The predictions that came true despite the response.
    """

    outcomes: tuple[PredictionOutcome, ...]
    happened: tuple[Digest, ...] = ()
