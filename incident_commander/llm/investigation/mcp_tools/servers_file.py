"""Reads the file of MCP servers, IC_MCP_SERVERS_FILE."""

import json
import os
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated, Self

from pydantic import BaseModel, ConfigDict, Field, model_validator

from incident_commander.core.files.env_file import read_env_file
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import Location, TomlFile
from incident_commander.core.settings import BadSettings

MAX_SERVERS = 8
_VARIABLE = re.compile(r"\$\{(\w+)\}")
_MIN_SECRET_LENGTH = 6
"""The minimum length of a secret in characters. A shorter value would also match ordinary words and numbers."""


@dataclass(frozen=True, slots=True)
class McpServer:
    """An MCP server, defined by either a command or a URL. Variables in its settings are already expanded.

    Attributes:
        tools: The allow-list of tools that a model may call.
        read_only: The tools that the operator declares read-only.
        folder: The working directory of the command, which is the folder that contains the servers file.
        secrets: The values that came from variables, and the credentials in its Authorization header.
    """

    name: str
    tools: tuple[str, ...]
    timeout_seconds: float
    folder: Path
    command: tuple[str, ...] = field(repr=False)
    env: Mapping[str, str] = field(repr=False)
    url: str = field(repr=False)
    headers: Mapping[str, str] = field(repr=False)
    secrets: tuple[str, ...] = field(repr=False)
    read_only: tuple[str, ...] = ()

    def without_secrets(self, text: str) -> str:
        """Remove the server's secrets from text received from the server."""
        for secret in self.secrets:
            text = text.replace(secret, "[SECRET]").replace(json.dumps(secret)[1:-1], "[SECRET]")
        return text


class _Entry(BaseModel):
    model_config = ConfigDict(extra="forbid")

    command: str = ""
    args: tuple[str, ...] = ()
    env: dict[str, str] = {}
    url: str = ""
    headers: dict[Annotated[str, Field(pattern=r"^[A-Za-z0-9-]+$")], str] = {}
    tools: tuple[Annotated[str, Field(min_length=1, max_length=128)], ...] = Field(min_length=1, max_length=50)
    read_only: tuple[str, ...] = ()
    timeout_seconds: float = Field(default=15, gt=0, le=60)

    @model_validator(mode="after")
    def _is_consistent(self) -> Self:
        if bool(self.command) == bool(self.url):
            raise ValueError("give either `command` or `url`")
        if (self.url and (self.args or self.env)) or (self.command and self.headers):
            raise ValueError("`args` and `env` belong to `command`, and `headers` belongs to `url`")
        if any("*" in name for name in self.tools):
            raise ValueError("list each tool by its name, without wildcards")
        if unlisted := [name for name in self.read_only if name not in self.tools]:
            raise ValueError(f"`read_only` has {', '.join(unlisted)}, which must also be listed in `tools`")
        return self


class _File(BaseModel):
    model_config = ConfigDict(extra="forbid")

    servers: dict[Annotated[str, Field(pattern=r"^[A-Za-z0-9_-]{1,24}$")], _Entry] = Field({}, max_length=MAX_SERVERS)


def load_servers(path: FileSource) -> tuple[McpServer, ...]:
    """Return the servers in a file. `${NAME}` is expanded from the environment variables or from `.env`.

    Raises:
        BadSettings: the file is invalid, or a variable is not set.
    """
    file = TomlFile.read(path, BadSettings, setting="IC_MCP_SERVERS_FILE", docs="docs/how-to/runbooks-and-tools.md")
    variables = {**(read_env_file(Path(".env")) if Path(".env").is_file() else {}), **os.environ}
    return tuple(_server(file, name, entry, variables) for name, entry in file.validate_as(_File).servers.items())


def _server(file: TomlFile, name: str, entry: _Entry, variables: Mapping[str, str]) -> McpServer:
    secrets: set[str] = set()

    def mistake(location: Location, problem: str) -> Exception:
        return file.mistake(("servers", name, *location), problem)

    def filled(text: str, *location: str) -> str:
        for variable in _VARIABLE.findall(text):
            if not (value := variables.get(variable, "").strip()):
                raise mistake(location, f"the environment variable {variable} is not set")
            secrets.add(value)
        return _VARIABLE.sub(lambda found: variables[found[1]].strip(), text)

    url = filled(entry.url, "url")
    if url and not re.fullmatch(r"https?://[^\s/]\S*", url):
        raise mistake(["url"], "it must be a URL that begins with https:// or http://")
    headers = {key: filled(value, "headers", key).strip() for key, value in entry.headers.items()}
    for key, value in headers.items():
        if not (value.isascii() and value.isprintable()):
            raise mistake(["headers", key], "its value must be one line of ASCII characters")
    secrets.update(value.rpartition(" ")[2] for key, value in headers.items() if key.lower() == "authorization")
    return McpServer(
        name=name,
        tools=tuple(dict.fromkeys(entry.tools)),
        read_only=entry.read_only,
        timeout_seconds=entry.timeout_seconds,
        folder=file.path.parent.absolute(),
        command=(entry.command, *(filled(each, "args") for each in entry.args)) if entry.command else (),
        env={key: filled(value, "env", key) for key, value in entry.env.items()},
        url=url,
        headers=headers,
        secrets=tuple(sorted((each for each in secrets if len(each) >= _MIN_SECRET_LENGTH), key=len, reverse=True)),
    )
