"""Reads which models and inference profiles Bedrock offers in a region, and when the models reach their end of life."""

from collections.abc import Iterable, Sequence
from datetime import UTC, datetime
from typing import Literal, Self

from pydantic import AliasPath, Field

from incident_commander.core.aws.sdk import Aws, AwsCallLimits, AwsError, AwsResponse, Camel, Denied
from incident_commander.core.base import Value
from incident_commander.core.settings import Settings
from incident_commander.core.texts.wording import format_count

from .models import Model, load_models
from .permissions import SEEING, split_profile_and_model
from .services import load_services

Standing = Literal["ok", "degraded", "down"]
_SET_ID = 'set IC_MODEL_IDS=\'{"NAME": "ID"}\', with a name such as claude-sonnet'
REPLACE = f"replace it with a newer one: {_SET_ID}"


class ModelStanding(Value):
    """The availability of a model.

    Attributes:
        state: `degraded` if the model will be retired or is not listed, and `down` if it is past its end of life.
        detail: A description of the problem, or an empty string if there is no problem.
        remedy: What to do.
    """

    id: str
    state: Standing = "ok"
    detail: str = ""
    remedy: str = ""


class ModelCatalogue:
    """The models offered in one region at the time of reading."""

    def __init__(self, region: str, models: Iterable[_Listed], profiles: Iterable[str]) -> None:
        self.region = region
        self._models = {model.model_id: model for model in models}
        self._profiles = frozenset(profiles)

    def check_standing(self, id: str, at: datetime) -> ModelStanding:
        """Return the availability of the model with the given ID or ARN."""
        if ":application-inference-profile/" in id:
            return ModelStanding(id=id, detail="this is a custom inference profile, so its models are not checked")
        profile, model = split_profile_and_model(id.rpartition("/")[2])
        if model not in self._models:
            return self._not_offered(id, model, f"Bedrock lists no {model} in {self.region}")
        if profile and profile not in self._profiles:
            return self._not_offered(id, model, f"there is no inference profile {profile} in {self.region}")
        status, end = self._models[model].status, self._models[model].end_of_life_time
        if end is not None and end <= at:
            detail = f"it reached its end of life on {end:%Y-%m-%d}"
            return ModelStanding(id=id, state="down", detail=detail, remedy=REPLACE)
        if status == "LEGACY" or end is not None:
            detail = f"Bedrock lists it as {status.lower()}" + (f", until {end:%Y-%m-%d}" if end else "")
            return ModelStanding(id=id, state="degraded", detail=detail, remedy=REPLACE)
        return ModelStanding(id=id)

    def _not_offered(self, id: str, model: str, detail: str) -> ModelStanding:
        others = sorted(each for each in self._profiles if split_profile_and_model(each)[1] == model)
        remedy = f"call it as {' or '.join(others)}" if others else f"choose a model that {self.region} offers"
        return ModelStanding(id=id, state="degraded", detail=detail, remedy=f"{remedy}: {_SET_ID}")


async def fetch_model_catalogue(aws: Aws) -> ModelCatalogue:
    """Fetch the current model catalogue. This makes two requests, which are free of charge.

    Raises:
        AwsError: The catalogue cannot be read.
    """
    models = await aws.read(_Models, "bedrock", "ListFoundationModels", {})
    profiles = await aws.read_all(_Profiles, "bedrock", "ListInferenceProfiles", {})
    region = (await aws.place("bedrock")).region
    ids = (profile.inference_profile_id for profile in profiles.inference_profile_summaries)
    return ModelCatalogue(region, models.model_summaries, ids)


class CatalogueState(Value):
    """The availability of an installation's models. `detail` lists the models with a problem, and says what to do."""

    state: Literal["ok", "degraded", "down", "off"]
    detail: str


class EndOfLifeCheck:
    """Checks once, in the background, whether a configured model has reached its end of life.

    Args:
        aws: The AWS client. The `close` method closes it.
        models: The configured models, which are called through the region's inference profiles.
        ids: Additional model IDs.
    """

    def __init__(self, aws: Aws, models: Sequence[Model], ids: Sequence[str] = ()) -> None:
        self._aws = aws
        self._models = models
        self._ids = ids
        self.state = CatalogueState(state="off", detail="not checked yet")

    @classmethod
    def of(cls, settings: Settings) -> Self:
        """Create the check for the Bedrock models in the settings. Raises ModelsError if IC_MODEL_IDS is invalid."""
        models = load_models().with_ids(settings.model_ids).models.values()
        own = tuple(service.model for service in load_services() if service.model)
        return cls(Aws(settings.ai_region or None, AwsCallLimits(reads=2)), tuple(models), own)

    async def look(self) -> None:
        """Run the check, and store its result or its error in `state`."""
        try:
            self.state = self._state_in(await fetch_model_catalogue(self._aws))
        except AwsError as error:
            allow = f"; allow {' and '.join(SEEING.actions)}, as `doctor --iam` prints it"
            detail = f"the models' end of life is not known: {error}{allow if isinstance(error, Denied) else ''}"
            self.state = CatalogueState(state="off", detail=detail)

    def _state_in(self, catalogue: ModelCatalogue) -> CatalogueState:
        asked = (*(model.id_in(catalogue.region) for model in self._models), *self._ids)
        problems = [each for id in asked if (each := catalogue.check_standing(id, datetime.now(UTC))).state != "ok"]
        if not problems:
            return CatalogueState(state="ok", detail=f"{format_count(len(asked), 'model')}, none at its end of life")
        # "degraded" even if a model is retired, because the next model or the built-in checks replace it.
        told = "; ".join(f"{each.id}: {each.detail}" for each in problems)
        remedies = "; ".join(dict.fromkeys(each.remedy for each in problems))
        return CatalogueState(state="degraded", detail=f"{told}; {remedies}")

    def close(self) -> None:
        """Stop the client's threads."""
        self._aws.close()


class _Listed(Camel):
    model_id: str = Field(min_length=1)
    status: str = Field(default="ACTIVE", validation_alias=AliasPath("modelLifecycle", "status"))
    end_of_life_time: datetime | None = Field(
        default=None, validation_alias=AliasPath("modelLifecycle", "endOfLifeTime")
    )


class _Models(AwsResponse):
    model_summaries: tuple[_Listed, ...] = ()


class _Profile(Camel):
    inference_profile_id: str = Field(min_length=1)


class _Profiles(AwsResponse):
    inference_profile_summaries: tuple[_Profile, ...] = ()
