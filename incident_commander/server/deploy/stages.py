"""Reads a deployment stage from the stages file, and derives the settings of its tasks."""

import json
import re
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Literal, Self

from pydantic import Field, JsonValue, ValidationError, model_validator
from pydantic_settings import PydanticBaseSettingsSource

from incident_commander.core.aws.permission import Where
from incident_commander.core.base import Value
from incident_commander.core.files.toml import TomlFile, explain_validation_error
from incident_commander.core.files.toml_text import suggest_similar_word
from incident_commander.core.settings import Settings

from .regions import GLOBAL_REGION, REGIONS

COST_TAG = "incident-commander-stage"
CONFIG_FOLDER = "/config"
"""The folder in the container image for files that are referenced in the settings."""
SET_BY_STACK = frozenset((
    "IC_DATABASE_URL", "IC_WORKFLOW_DATABASE_URL", "IC_HOST", "IC_PORT", "IC_DATA_DIR", "IC_CACHE_DIR", "IC_PUBLIC_URL",
    "IC_TRUSTED_PROXIES", "IC_OPERATOR_TOKEN", "IC_LEDGER_MIRROR_TABLE", "IC_CLOUDWATCH_INSTALLATION", "IC_BACKEND_URL",
    "IC_ARCHIVE_DIR",
))  # fmt: skip

_TYPES = {f"IC_{name.upper()}": str(field.annotation) for name, field in Settings.model_fields.items()}
_LISTS = ("IC_ALLOWED_ORIGINS", "IC_SQS_QUEUE_URLS")
"""The list-valued settings to which the stack appends its own value."""
_SecretArn = Annotated[str, Field(pattern=r"^arn:aws:secretsmanager:[a-z0-9-]+:\d{12}:secret:.+-\w{6}$")]


class StageError(Exception):
    """The stages file is invalid. The message says where the problem is."""


class DeploymentStage(Value):
    """One installation in one account and region. docs/reference/file-formats.md describes the keys."""

    name: str = Field(pattern=r"^[a-z][a-z0-9-]{0,19}$")
    account: str = Field(pattern=r"^\d{12}$")
    region: str = Field(pattern=r"^[a-z]{2,4}(-[a-z]+)+-\d$")
    domain: str = Field(pattern=r"^([a-z0-9-]+\.)+[a-z0-9-]+$", max_length=60)
    hosted_zone_id: str = Field(pattern=r"^Z[A-Z0-9]+$")
    pages_certificate: str = Field(pattern=r"^arn:aws:acm:us-east-1:\d{12}:certificate/[\w-]+$")
    image: str = Field(pattern=r"^[a-z0-9_/-]+:[\w.-]+$")
    email: str = Field(pattern=r"^[^@\s]+@[^@\s]+$")
    budget_usd: int = Field(ge=0)
    network: str = Field(default="10.42.0.0/16", pattern=r"^\d+\.\d+\.\d+\.0/(1[6-9]|2[01])$")
    standby: bool = True
    cpus: Literal[1, 2, 4] = 1
    memory_gb: int = 4
    min_tasks: int = Field(default=2, ge=2)
    max_tasks: int = 4
    min_acu: Decimal = Field(default=Decimal("0.5"), gt=0, multiple_of=0.5)
    max_acu: Decimal = Field(default=Decimal(4), ge=1, le=256, multiple_of=0.5)
    postgres_version: str = Field(default="17.7", pattern=r"^\d+\.\d+$")
    model_lookups: bool = False
    settings: dict[str, JsonValue] = {}
    secrets: dict[str, _SecretArn] = {}

    @model_validator(mode="after")
    def _possible(self) -> Self:
        if Where(region=self.region).partition != "aws":
            raise ValueError(f"the stack supports only commercial regions, not {self.region}")
        if self.region not in REGIONS.commercial:
            raise ValueError(
                f"the region {self.region} is not known{suggest_similar_word(self.region, REGIONS.commercial)}"
            )
        if self.max_tasks < self.min_tasks or self.max_acu < self.min_acu:
            raise ValueError("max_tasks and max_acu must be at least min_tasks and min_acu")
        least, most = 2 * self.cpus, min(8 * self.cpus, 30)
        if not least <= self.memory_gb <= most:
            raise ValueError(f"with {self.cpus} CPU(s), Fargate needs a memory_gb of {least} to {most}")
        return self

    @property
    def prefix(self) -> str:
        """The name prefix of the stage's stacks, queue, dashboard and alarms."""
        return f"incident-commander-{self.name}"

    @property
    def stacks(self) -> dict[str, str]:
        """The region of each stack, keyed by the suffix of the stack's name, in deployment order.

        If there is a separate budget stack, it comes first. That stack costs nothing.
        """
        apart = self.budget_usd and self.region not in REGIONS.with_budgets
        return ({"budget": GLOBAL_REGION} if apart else {}) | {"data": self.region, "app": self.region}

    @property
    def api_domain(self) -> str:
        """The host name of the backend.

        The name is a subdomain of the pages' domain, so that browsers send the backend's cookie.
        """
        return f"api.{self.domain}"

    @property
    def copies(self) -> int:
        """The number of NAT gateways, which is also the number of database instances."""
        return 2 if self.standby else 1

    def environment(self) -> dict[str, str]:
        """The tasks' environment variables that are known before the stack exists."""
        values = self._values(Path(CONFIG_FOLDER))
        return {name: value if isinstance(value, str) else json.dumps(value) for name, value in values.items()}

    def task_settings(self, folder: Path) -> Settings:
        """Return the tasks' settings, with files read from `folder`. The settings of this process are ignored."""
        return _GivenSettings.model_validate({name[3:].lower(): value for name, value in self._values(folder).items()})

    def _values(self, folder: Path) -> dict[str, object]:
        values: dict[str, object] = {
            "IC_ANONYMOUS": "none",
            "IC_LOG_FORMAT": "json",
            "IC_PUBLIC_URL": f"https://{self.domain}",
            "IC_BACKEND_URL": f"https://{self.api_domain}",
            "IC_CLOUDWATCH_INSTALLATION": self.name,
        }
        for name, value in self.settings.items():
            values[name] = str(folder / str(value)) if "Path" in _TYPES[name] else value
        ours = (f"https://{self.api_domain}", f"https://sqs.{self.region}.amazonaws.com/{self.account}/{self.prefix}")
        for name, entry in zip(_LISTS, ours, strict=True):
            given = self.settings.get(name, [])
            values[name] = [entry, *given] if isinstance(given, list) else given
        return {name: value for name, value in values.items() if name not in self.secrets}


def load_stage(path: Path, name: str) -> DeploymentStage:
    """Read and validate one stage and its settings. Raises StageError if they are invalid."""
    if not path.exists():
        raise StageError(f"{path} cannot be read: there is no such file; start from packaging/stages.toml")
    source = TomlFile.read(path, StageError)
    stages = {key: table for key, table in source.content.items() if isinstance(table, dict)}
    if name not in stages:
        raise StageError(f"{path} has no stage {name!r}{suggest_similar_word(name, list(stages)) if stages else ''}")

    def mistake(problem: str, *keys: int | str) -> Exception:
        return source.mistake((name, *keys), problem)

    try:
        stage = DeploymentStage.model_validate(stages[name] | {"name": name})
    except ValidationError as error:
        keys, problem = explain_validation_error(error, DeploymentStage, stages[name])
        raise mistake(problem, *keys) from None  # the cause may quote a secret
    for table, variables in (("settings", stage.settings), ("secrets", stage.secrets)):
        for variable, value in variables.items():
            if problem := _refusal(table, variable, str(value)):
                raise mistake(problem, table, variable)
    try:
        settings = stage.task_settings(path.parent)
    except ValidationError as error:
        first = error.errors()[0]
        raise mistake(first["msg"], "settings", f"IC_{str(first['loc'][0]).upper()}") from None
    for variable, value in stage.settings.items():
        file = getattr(settings, variable[3:].lower())
        if isinstance(file, Path) and not (
            file.exists()
            and file.resolve().is_relative_to(path.parent.resolve())
            and not Path(str(value)).is_absolute()
        ):
            raise mistake(f"{value} is not in the folder of {path.name}; give a relative path", "settings", variable)
    return stage


def _refusal(table: str, variable: str, value: str) -> str:
    if variable not in _TYPES:
        return f"unknown setting{suggest_similar_word(variable, list(_TYPES))}"
    if variable in SET_BY_STACK:
        return "the stack sets it automatically; remove it"
    is_secret = "SecretStr" in _TYPES[variable] or variable == "IC_NOTIFY_URLS" or re.search(r"://[^/]*:[^/]*@", value)
    if table == "settings" and is_secret:
        return "it would be readable in the template; store it in Secrets Manager and give its ARN under secrets"
    if table == "secrets" and variable in _LISTS:
        return "the stack appends a value to it; move it to settings"
    return ""


class _GivenSettings(Settings):
    @classmethod
    def settings_customise_sources(  # type: ignore[override]
        cls, settings_cls: object, init_settings: PydanticBaseSettingsSource, **others: object
    ) -> tuple[PydanticBaseSettingsSource, ...]:
        return (init_settings,)
