"""Decides whether a worker would read the same telemetry as the leader, and analyse it with the same code."""

import hashlib
from collections.abc import Sequence
from functools import cache
from pathlib import Path

from pydantic import SecretStr

from incident_commander.core.base import Value
from incident_commander.core.files.file_copy import FileCopy
from incident_commander.core.files.sections import SECTIONS
from incident_commander.core.settings import Settings
from incident_commander.telemetry.source import SourceState

_SOURCE_SETTINGS = (
    *("prometheus_", "loki_", "tempo_", "jaeger_", "datadog_", "opensearch_", "aws_regions", "cloudwatch_metrics"),
    *("topology_file", "kubernetes_file", "resources_file", "repositories", "github_url", "gitlab_url"),
    *("hosts_file", "disabled_plugins", "plugin_options"),
)
"""The prefixes of the settings that determine what is read."""


class Terms(Value):
    """What a worker must have in common with the leader.

    Attributes:
        code: A digest of the program's files, because two builds can have the same version number.
        settings: A short digest of each source setting.
        sources: For each source, a digest of what it cannot read. It is empty if the source is not degraded.
    """

    code: str
    settings: dict[str, str]
    sources: dict[str, str] = {}

    @classmethod
    def of(cls, settings: Settings) -> Terms:
        """Return this worker's terms without its sources. The first call reads the program's files, so it blocks."""
        values = dict(settings) | {
            section.setting: file for name, section in SECTIONS.items() if (file := settings.find_file(name))
        }
        chosen = {f"IC_{name.upper()}": value for name, value in values.items() if name.startswith(_SOURCE_SETTINGS)}
        # Each worker may have its own credentials.
        digests = {name: _digest(each) for name, each in chosen.items() if each and not isinstance(each, SecretStr)}
        return cls(code=_code(), settings=digests)

    def shared_digest(self) -> str:
        """Return a digest of the terms without the states of the sources."""
        return _digest({"code": self.code, **self.settings})

    def with_sources(self, states: Sequence[SourceState]) -> Terms:
        """Return these terms with the current states of the sources."""
        sources = {each.name: _digest(each.finding) if each.state == "degraded" else "" for each in states}
        return self.updated({"sources": sources})


def find_worker_objection(own: Terms, states: Sequence[SourceState], leader: Terms) -> str:
    """Return why a worker must take no work, or an empty string if it may. `states` are the worker's sources."""
    if own.code != leader.code:
        return "It runs a different version than the leader."
    if different := sorted({name for name, _ in own.settings.items() ^ leader.settings.items()}):
        return f"These settings, or the files that they refer to, differ from the leader's: {', '.join(different)}."
    sources = own.with_sources(states).sources
    if different := sorted(sources.keys() ^ leader.sources.keys()):
        return f"These sources are connected to only one of this worker and the leader: {', '.join(different)}."
    for each in states:
        if each.state == "down" or sources[each.name] not in ("", leader.sources[each.name]):
            return f"It cannot read {each.name}: {each.detail}."
    return ""


def can_read_all_sources(states: Sequence[SourceState]) -> bool:
    """Return whether a worker's sources were all fully readable when they were last used."""
    return all(each.state not in ("degraded", "down") for each in states)


def _digest(value: object) -> str:
    if isinstance(value, Path | FileCopy):
        value = value.read_bytes()
    elif isinstance(value, SecretStr):  # such as a header that selects a tenant
        value = value.get_secret_value()
    elif isinstance(value, dict):
        value = sorted((name, _digest(each)) for name, each in value.items())
    return hashlib.sha256(repr(value).encode()).hexdigest()[:8]


@cache
def _code() -> str:
    digest = hashlib.sha256()
    for file in sorted(each for each in Path(__file__).parents[2].rglob("*") if each.suffix in (".py", ".toml")):
        digest.update(file.read_bytes())
    return digest.hexdigest()[:16]
