"""Redacts the secret values of containers' environment variables from text."""

import json
import re
from collections import defaultdict
from collections.abc import Iterable

from incident_commander.core.base import ServiceName
from incident_commander.core.kubernetes import ClusterState, Container, Job, Pod, Workload
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.privacy.secret_patterns import HIDDEN
from incident_commander.core.privacy.variables import SECRET_NAME, extract_public_value

_PUBLIC_NAME = re.compile(
    r"(?:^|_)(?:host|hostname|name|namespace|service|env|environment|level|region|version)$", re.I
)
_QUERY = re.compile(r"""(://[^\s"'?]{1,300}\?)[^\s"'\\]+""")
_NO_NAME = "(?!)"
"""A pattern that never matches."""
_MIN_SECRET_LENGTH, _MIN_OTHER_VALUE_LENGTH = 4, 8
"""The minimum lengths for a value to be redacted. Shorter values would match unrelated text by chance."""


class Redactors:
    """Redacts the secrets of a service's containers from text.

    This class needs the secret values, so create it from an unredacted cluster state.
    """

    def __init__(self, state: ClusterState) -> None:
        self._containers: defaultdict[ServiceName, list[Container]] = defaultdict(list)
        for pod in state.of(Pod):
            self._containers[state.service(pod)] += pod.spec.every
        for workload in state.of(Workload):
            self._containers[state.service(workload)] += workload.template.spec.every
        for job in state.of(Job):
            self._containers[state.service(job)] += job.spec.template.spec.every
        self._made: dict[ServiceName, Redactor] = {}

    def __call__(self, service: ServiceName, text: str) -> str:
        return self.of_service(service)(text)

    def of_service(self, service: ServiceName) -> Redactor:
        if service not in self._made:
            self._made[service] = Redactor(self._containers.get(service, ()))
        return self._made[service]


class Redactor:
    """Redacts the secret environment values of the given containers from text."""

    def __init__(self, containers: Iterable[Container]) -> None:
        containers = list(containers)
        variables = [each for env in {id(each.env): each.env for each in containers}.values() for each in env]
        secrets = {each.name: ref for each in variables if isinstance(ref := each.value_from.get("secretKeyRef"), dict)}
        references = [ref.get("name") for ref in secrets.values()]
        images = " ".join({each.image for each in containers})
        values = {
            line.strip()
            for name, value in {(each.name, each.value) for each in variables}
            if value not in references and extract_public_value(name, value) != value
            for line in value.splitlines()
            if _is_private(name, line.strip(), images)
        }
        in_json = {json.dumps(value)[1:-1] for value in values}
        self._values = sorted(values | in_json, key=lambda value: (-len(value), value))
        # The value from a Secret is not known, so it is found only after its name.
        names = [*map(re.escape, sorted(secrets))] or [_NO_NAME]
        self._assigned = re.compile(rf"""(\b(?:{"|".join(names)})["']?\s*[=:]\s*["']?)[^\s"'\\]+""")

    def __call__(self, text: str) -> str:
        for value in self._values:
            text = text.replace(value, HIDDEN)
        return redact_secrets(self._assigned.sub(rf"\1{HIDDEN}", _QUERY.sub(rf"\1{HIDDEN}", text)))


def _is_private(name: str, value: str, images: str) -> bool:
    if SECRET_NAME.search(name):
        return len(value) >= _MIN_SECRET_LENGTH and value not in ("true", "false")
    return len(value) >= _MIN_OTHER_VALUE_LENGTH and not _PUBLIC_NAME.search(name) and value not in images
