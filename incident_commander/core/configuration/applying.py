"""Defines the request to apply the configuration file and its result, which the command and the API share."""

from typing import Protocol

from pydantic import Field

from ..access import Operator
from ..base import JsonObject, Value
from ..entries import NotSaved


class ConfigurationOutdated(NotSaved):
    """Somebody changed the configuration after the difference was computed."""

    def __init__(self) -> None:
        super().__init__("Somebody else has changed the configuration in the meantime. Apply the file again.")


class ConfigurationForbidden(NotSaved):
    """The file is valid, but the server does not accept the change from this caller."""


class ConfigurationRequest(Value):
    """A configuration file to apply."""

    text: str = Field(repr=False, description="The content of the TOML file.")
    file_name: str = Field(default="the file", max_length=4096, description="What error messages call the file.")
    secrets: dict[str, str] = Field(
        default={},
        repr=False,
        description="The value of each reference in the file, such as `env:SLACK_URL`. The server resolves none.",
    )
    prune: bool = Field(default=False, description="Whether to delete what the file's tables omit.")
    dry_run: bool = Field(default=False, description="Whether to return the difference without applying it.")
    revision: str = Field(
        default="",
        description="The revision that a dry run returned. It confirms the warnings, and prevents the change if "
        "somebody else has changed the same tables since then.",
    )


class ConfigurationResult(Value):
    """The difference between a configuration file and an installation. It contains no secrets."""

    changes: tuple[str, ...] = Field(description="A line for each addition (+), change (~) and deletion (-).")
    notes: tuple[str, ...] = Field(description="What is kept although the file omits it, and what to do next.")
    warnings: tuple[str, ...] = Field(description="The ways in which the change could leave alerts without a page.")
    widens: bool = Field(description="Whether the change can give Incident Commander or a person more access.")
    revision: str
    is_applied: bool = False


class RemoteConfiguration(Protocol):
    """The configuration as the API offers it. Its methods raise NotSaved, and nothing has changed then."""

    async def export_text(self) -> str:
        """Return the configuration in effect as a file without secrets."""

    def build_schema(self) -> JsonObject:
        """Return the JSON Schema of the file. The first call takes a second."""

    async def apply_remotely(self, who: Operator, request: ConfigurationRequest) -> ConfigurationResult:
        """Apply a file that does not come from the server itself."""
