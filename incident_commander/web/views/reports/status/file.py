"""Loads the status file, which selects the incidents to publish and defines their public names."""

import re
from collections.abc import Iterable
from fnmatch import fnmatchcase
from typing import Annotated

from pydantic import BeforeValidator, Field, StringConstraints, field_validator

from incident_commander.alerts.naming.identity import normalise_environment
from incident_commander.alerts.naming.stages import PRODUCTION, infer_environment_stage, list_environment_names
from incident_commander.core.alert import DECLARED_SOURCE, Severity
from incident_commander.core.base import Value
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import TomlFile
from incident_commander.core.incident import Incident
from incident_commander.core.settings import BadSettings
from incident_commander.oncall.matching import ENVIRONMENTS, Matcher

MAX_COMPONENTS = 100


def _lower_case_list(value: object) -> object:
    listed = [value] if isinstance(value, str) else value
    return (
        [each.strip().lower() if isinstance(each, str) else each for each in listed]
        if isinstance(listed, list)
        else value
    )


_Patterns = Annotated[tuple[str, ...], BeforeValidator(_lower_case_list), Field(min_length=1)]
_Name = Annotated[str, StringConstraints(strip_whitespace=True, min_length=1, max_length=100)]


class StatusFile(Value):
    """The content of the status file. In patterns, `*` and `?` are wildcards, and matching is case-insensitive.

    Attributes:
        url: The public URL of the status page. It is used for the links in the feed.
        environments: The patterns of the environments whose incidents are published. The field is required, so that
            staging incidents are not published by default.
        components: The public name of each component, mapped to the patterns of the services that belong to it.
    """

    title: _Name
    url: str = Field(default="", pattern=r"^$|^https?://[^\s?#]+$")
    environments: _Patterns
    severities: Annotated[tuple[Severity, ...], BeforeValidator(_lower_case_list)] = ("critical", "high")
    components: dict[_Name, _Patterns] = Field(min_length=1, max_length=MAX_COMPONENTS)

    @field_validator("title", "url", "components")
    @classmethod
    def _printable(cls, value: str | dict[str, object]) -> object:
        if re.search(r"[\x00-\x1f\x7f-\x9f\ufffe\uffff]", "".join(value)):
            raise ValueError("it has a line break or a control character; write plain text")
        return value

    def components_of(self, incident: Incident) -> tuple[str, ...]:
        """Return the public names of an incident's services, in the order of the file."""
        return tuple(name for name, patterns in self.components.items() if _matches(patterns, incident.services))

    def covers(self, incident: Incident, *, has_public_update: bool = False) -> bool:
        """Return whether an incident is real and matches the environments, severities and components in the file.

        A declaration states no environment, so whoever publishes an update about it decides that it affects customers.
        An unverified incident also needs such an update.
        """
        is_announced = has_public_update and not incident.environment and DECLARED_SOURCE in incident.sources
        return (
            not (incident.traits.simulated or incident.self_test)
            and (has_public_update or not incident.is_unverified)
            and incident.public_severity in self.severities
            and (is_announced or self._covers_environment(incident))
            and bool(self.components_of(incident))
        )

    def _covers_environment(self, incident: Incident) -> bool:
        """Match as a route does, except that staging does not become public by running in a production cluster."""
        environment = incident.environment or ""
        stage = infer_environment_stage(environment)
        names = list_environment_names(environment, incident.namespace or "", incident.scope)
        if stage not in ("", PRODUCTION):
            names = tuple(name for name in names if infer_environment_stage(name) != PRODUCTION)
        elif _is_assumed_production(incident, names):
            names = (*names, PRODUCTION)
        # An incident does not keep the sender's spelling, which a pattern such as `prd*` matches in a route.
        stored_names = (normalise_environment(pattern.strip("*")) for pattern in self.environments)
        matcher = Matcher(ENVIRONMENTS, (*self.environments, *stored_names))
        return matcher.holds_for((environment, *names), is_from_production=stage == PRODUCTION)


def load_status_file(path: FileSource | None) -> StatusFile | None:
    """Read the status file, or return None if `path` is None.

    Raises BadSettings if the file is invalid. The message gives the line and the cause.
    """
    if path is None:
        return None
    return TomlFile.read(path, BadSettings, setting="IC_STATUS_FILE", docs="docs/how-to/reports.md").validate_as(
        StatusFile
    )


def _is_assumed_production(incident: Incident, names: Iterable[str]) -> bool:
    """Return whether an incident counts as production, as in grouping, because nothing names another stage."""
    if not incident.may_be_production or incident.is_only_declared or "environment" in incident.scope:
        return False
    return all(infer_environment_stage(name) in ("", PRODUCTION) for name in names)


def _matches(patterns: Iterable[str], names: Iterable[str]) -> bool:
    return any(fnmatchcase(name.lower(), pattern) for name in names for pattern in patterns)
