"""What a model is doing or has done for an incident, in short, for the Now and Investigate tabs."""

from datetime import datetime

from incident_commander.core.base import Value
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.model_texts import conclusion_text

from .progress import doing, investigations_at
from .steps import StepLine, step_lines
from .suggestions import CitedLine, citations_of, cited_lines


class ModelWork(Value):
    """The newest investigation by a model. `status` is empty if there is none.

    Attributes:
        status: What the model is doing, what it concluded, or why it stopped.
        steps: The steps so far, oldest first. The conclusion is left out, because `status` has it.
    """

    status: str = ""
    running: bool = False
    steps: tuple[StepLine, ...] = ()
    cited: tuple[CitedLine, ...] = ()


def model_work(record: IncidentRecord, now: datetime) -> ModelWork:
    """Return the steps and the citations of an incident's newest investigation."""
    if not (investigations := investigations_at(record, now)):
        return ModelWork()
    newest = investigations[-1]
    status = conclusion_text(newest.conclusion, newest.suggestions) if newest.conclusion else newest.ended
    return ModelWork(
        status=status or doing(newest),
        running=not newest.ended,
        steps=tuple(each for each in step_lines(newest) if f"{each.text}." != status),
        cited=cited_lines(citations_of(newest)),
    )
