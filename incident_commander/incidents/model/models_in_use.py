"""Holds the services through which the stages use a language model."""

from dataclasses import dataclass

from .advisor import AiAdvisor
from .investigations import ModelInvestigations


@dataclass(slots=True)
class ModelsInUse:
    """The services of the connected model. An admin can replace it while the server runs, so read them at each use.

    Attributes:
        advisor: Queries the AWS AI services. It is None unless Bedrock is connected.
        investigations: Runs investigations by the model. It is None if no model is connected.
    """

    advisor: AiAdvisor | None = None
    investigations: ModelInvestigations | None = None
