"""Defines the tools with which a model looks at the files, folders and processes of a live host."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from pydantic import BaseModel, Field

from incident_commander.core.base import JsonObject
from incident_commander.core.hosts import HostState, InspectionAnswer
from incident_commander.core.privacy.redaction import redact_lines_in_place
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.llm.investigation.citations import NOTHING_FOUND, Section
from incident_commander.llm.investigation.matching import matches_masked_text
from incident_commander.llm.investigation.tools import Tool, ToolError

from ..client.client import ProbeFailed
from ..probe.limits import MAX_NAME_CHARACTERS
from ..telemetry.source import MAX_NAMED_HOSTS, HostsSource

MAX_INSPECTION_BYTES = 8_000
"""The size of a result. It holds about 200 lines of a configuration file."""


class HostInspection(BaseModel):
    """The arguments of a tool. A subclass's docstring describes the tool to the model."""

    name: ClassVar[str]
    title: ClassVar[str]
    component: str = Field(default="", max_length=200, description="a service on a host")
    host: str = Field(default="", max_length=200, description="needed only to choose among several hosts")
    containing: str = Field(default="", max_length=200, description="'a b|c' matches what has both a and b, or has c")
    first_line: int = Field(default=1, ge=1, le=1_000_000, description="where to continue a long result")

    def build_request(self, service: str) -> JsonObject:
        """Return the request for the probe. `service` is the host's name for the component, if one was given."""
        raise NotImplementedError


class HostFileInspection(HostInspection):
    """Read a service's configuration file as it is now. Each line follows its number and a |, with its exact
    indentation. Secrets are masked, and &, < and > are escaped."""

    name, title = "read_host_file", "configuration files"
    path: str = Field(default="", max_length=MAX_NAME_CHARACTERS, description="omit it to list the readable files")

    def build_request(self, service: str) -> JsonObject:
        return {"operation": "file", "service": service or None, "path": self.path or None}


class HostFolderInspection(HostInspection):
    """List the owners, modes, sizes and times in a folder with a service's configuration, data, logs or work."""

    name, title = "list_host_folder", "folders"
    path: str = Field(default="", max_length=MAX_NAME_CHARACTERS, description="omit it to list the service's folders")

    def build_request(self, service: str) -> JsonObject:
        if not service:
            raise ToolError("Set `component` to the service that the folder belongs to.")
        return {"operation": "folder", "service": service, "path": self.path.rstrip("/") or None}


class HostProcessInspection(HostInspection):
    """List a component's processes, or all of a host's, newest first. With `pid`, read one's open files, locks and
    connections. To have a process stopped, quote its line as evidence."""

    name, title = "list_host_processes", "processes"
    of: str = Field(default="", max_length=MAX_NAME_CHARACTERS, description="a user, a program or an open file's path")
    pid: int = Field(default=0, ge=0, lt=2**31)

    def build_request(self, service: str) -> JsonObject:
        return {"operation": "processes", "of": self.of or service or None, "pid": self.pid or None}


INSPECTIONS = (HostFileInspection, HostFolderInspection, HostProcessInspection)


def build_inspection_tools(hosts: Sequence[HostState], source: HostsSource) -> list[Tool]:
    """Return the tools for an incident's hosts. There are none unless one of them allows inspection."""
    if not any(host.allows_inspection for host in hosts):
        return []
    tools = (Tool.of(form.name, form, _Inspector(hosts, source).run) for form in INSPECTIONS)
    return [replace(tool, max_result_bytes=MAX_INSPECTION_BYTES, is_confidential=True) for tool in tools]


@dataclass(frozen=True, slots=True)
class _Inspector:
    hosts: Sequence[HostState]
    source: HostsSource

    async def run(self, given: HostInspection) -> Section:
        host, service, others = self._choose_host(given)
        listed = (await self.source.list_hosts([])).get(host.name)
        if host.report is None:
            raise ToolError(f"{host.name} was not read, because {host.failure}.")
        if listed is None or not host.allows_inspection:
            raise ToolError(f"{host.name} does not allow inspection, or its probe is too old. Use `read_host`.")
        try:
            answer = await listed.probe.inspect(given.build_request(service), given.first_line)
        except ProbeFailed as error:
            raise ToolError(f"{host.name} was not read, because {error}.") from error
        # A host's processes need not belong to the component, so their lines are evidence about the machine.
        is_of_service = service and not isinstance(given, HostProcessInspection)
        component = (host.service_named(service) or service) if is_of_service else host.component
        lines = await asyncio.to_thread(_select_lines, given, answer)
        notes = [*_describe_extent(given, answer), *([] if lines else [NOTHING_FOUND])]
        if others:
            notes.append(f"Set `host` to read {format_shortened_list(others, MAX_NAMED_HOSTS)} instead.")
        return Section(
            f"{given.title} on {host.name}",
            [f"{component}: {line}" for line in lines],
            is_by_service=True,
            prefix=r"\S+: \d+\|",
            notes=notes,
            is_verbatim=True,
        )

    def _choose_host(self, given: HostInspection) -> tuple[HostState, str, list[str]]:
        """Return the host to ask, its name for the component, and the other hosts that the arguments can mean."""
        places = [
            (host, service)
            for host in sorted(self.hosts, key=lambda host: not host.allows_inspection)
            if not given.host or _is_host_named(host, given.host)
            if (service := _find_service(host, given.component)) is not None
        ]
        if not places:
            raise ToolError("No host of this incident has that name and that component. `read_host` lists them.")
        return *places[0], [host.name for host, _ in places[1:]]


def _is_host_named(host: HostState, name: str) -> bool:
    return name.lower() in map(str.lower, (host.name, host.component, *host.aliases))


def _find_service(host: HostState, component: str) -> str | None:
    """Return a host's name for a component, an empty string for the host itself, or None if it has no such one."""
    services = sorted(host.report.services if host.report else (), key=lambda service: not service.is_listed)
    for service in services if component else ():
        if component.lower() in (service.name.lower(), (host.service_named(service.name) or "").lower()):
            return service.name
    return "" if not component or _is_host_named(host, component) else None


def _select_lines(given: HostInspection, answer: InspectionAnswer) -> list[str]:
    """Return the matching lines with their numbers. They are masked first, so that no search can reveal a secret."""
    numbered = enumerate(redact_lines_in_place(answer.lines), given.first_line)
    return [f"{number}|{line}" for number, line in numbered if matches_masked_text(given.containing, line)]


def _describe_extent(given: HostInspection, answer: InspectionAnswer) -> list[str]:
    notes = [f"The last line has the number {answer.line_count}. Times are in UTC, on the host's clock."]
    if (last := given.first_line + len(answer.lines) - 1) < answer.line_count:
        notes.append(f"The host sent only the lines up to {last}. Set `first_line` to read or search the rest.")
    return notes
