"""What a model is doing or has done for an incident, in short, for the Overview and Investigate tabs."""

from datetime import datetime

from incident_commander.core.base import Value
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.model_texts import describe_model_conclusion

from .progress import describe_model_activity, list_model_investigations
from .steps import StepLine, build_step_lines
from .suggestions import CitedLine, build_cited_lines, list_model_citations


class ModelWorkView(Value):
    """The newest investigation by a model. `status` is empty if there is none.

    Attributes:
        status: What the model is doing, what it concluded, or why it stopped.
        steps: The steps so far, oldest first. The conclusion is left out, because `status` has it.
    """

    status: str = ""
    running: bool = False
    steps: tuple[StepLine, ...] = ()
    cited: tuple[CitedLine, ...] = ()


def summarise_model_work(record: IncidentRecord, now: datetime) -> ModelWorkView:
    """Return the steps and the citations of an incident's newest investigation."""
    if not (investigations := list_model_investigations(record, now)):
        return ModelWorkView()
    newest = investigations[-1]
    status = describe_model_conclusion(newest.conclusion, newest.suggestions) if newest.conclusion else newest.ended
    return ModelWorkView(
        status=status or describe_model_activity(newest),
        running=not newest.ended,
        steps=tuple(each for each in build_step_lines(newest) if f"{each.text}." != status),
        cited=build_cited_lines(list_model_citations(newest)),
    )
