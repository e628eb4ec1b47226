"""Defines the language models, and which of them each task may use."""

from collections.abc import Mapping
from pathlib import Path
from typing import Literal, Self, get_args

from pydantic import Field, model_validator

from incident_commander.core.aws.permission import Where
from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.llm.usage import AiService

MODELS_FILE = Path(__file__).with_name("models.toml")

ModelTask = Literal["classify", "match", "analyse", "investigate", "draft", "answer"]
"""The tasks that language models do."""
Route = Literal["in_region", "us", "ca", "eu", "apac", "us-gov", "global"]
"""How a model is called in a region: by its own ID (`in_region`), or by the inference profile with this prefix."""


class ModelsError(ValueError):
    """The models file or a model ID override is invalid. The message names the file and the key."""


class Model(Value):
    """A language model. Without `regions`, its ID is used unchanged everywhere.

    Attributes:
        newer_id: The ID of the model that new connections use instead, through the same inference profiles.
    """

    service: AiService
    id: str = Field(min_length=1)
    newer_id: str = ""
    regions: dict[Route, tuple[str, ...]] = {}

    @model_validator(mode="after")
    def _one_route_each(self) -> Self:
        listed = [region for regions in self.regions.values() for region in regions]
        if repeated := sorted({region for region in listed if listed.count(region) > 1}):
            raise ValueError(f"regions lists {', '.join(repeated)} more than once")
        return self

    def id_in(self, region: str) -> str:
        """Return the ID by which to call the model in a region.

        For a region that is not listed, return the ID that is most likely to work. For the region `*`, return a
        pattern that matches the model's inference profiles everywhere.
        """
        if region == "*" and self.regions.keys() - {"in_region"}:
            return f"*.{self.id}"
        is_global = "global" in self.regions and Where(region=region).partition == "aws"
        unlisted = "global" if is_global else "in_region"
        route = next((route for route, regions in self.regions.items() if region in regions), unlisted)
        return self.id if route == "in_region" else f"{route}.{self.id}"

    @property
    def newer(self) -> Model | None:
        """The model that new connections use instead, if there is one."""
        return self.model_copy(update={"id": self.newer_id, "newer_id": ""}) if self.newer_id else None

    def is_offered_in(self, region: str) -> bool:
        """Return whether the model is listed as available in a region.

        This is always true for a model without a list of regions, such as one whose ID the operator configured.
        """
        return not self.regions or any(region in regions for regions in self.regions.values())


class TaskModels(Value):
    """The models of a task, and its limits."""

    models: tuple[str, ...] = Field(min_length=1)
    prefer: Literal["fitness", "price"]
    goal_ms: float = Field(gt=0)
    seconds: float = Field(gt=0)
    max_tokens: int = Field(gt=0)


class Models(Value):
    """The contents of the models file."""

    models: dict[str, Model]
    tasks: dict[ModelTask, TaskModels]

    @model_validator(mode="after")
    def _complete(self) -> Self:
        missing = [task for task in get_args(ModelTask) if task not in self.tasks]
        if missing:
            raise ValueError(f"tasks has nothing for {', '.join(missing)}")
        for name, task in self.tasks.items():
            unknown = [model for model in task.models if model not in self.models]
            if unknown:
                raise ValueError(f"tasks.{name}.models names {', '.join(unknown)}, which models does not have")
        return self

    def list_newer_ids(self, region: str) -> dict[str, str]:
        """Return the IDs by which a new connection calls the newer models in a region, by the models' names."""
        return {name: model.newer.id_in(region) for name, model in self.models.items() if model.newer}

    def with_ids(self, ids: Mapping[str, str]) -> Models:
        """Return a copy in which the given IDs or ARNs override the models' IDs. The overrides are used verbatim.

        Raises:
            ModelsError: A model name is unknown, or an ID is empty.
        """
        unknown = [name for name in ids if name not in self.models]
        if unknown:
            raise ModelsError(f"IC_MODEL_IDS names {', '.join(unknown)}; the models are {', '.join(self.models)}")
        empty = [name for name, id in ids.items() if not id.strip()]
        if empty:
            raise ModelsError(f"IC_MODEL_IDS has no id for {', '.join(empty)}; give one, or leave the name out")
        replaced = {name: self.models[name].model_copy(update={"id": id, "regions": {}}) for name, id in ids.items()}
        return self.model_copy(update={"models": {**self.models, **replaced}})


def load_models(path: Path = MODELS_FILE) -> Models:
    """Load the models file.

    Raises:
        ModelsError: the file is not valid.
    """
    return load_toml(path, Models, ModelsError)
