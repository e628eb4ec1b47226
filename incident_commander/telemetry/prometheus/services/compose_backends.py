"""Finds the Compose services behind the backends that Traefik's Docker provider names `<service>-<project>`."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.draft import TopologyDraft
from incident_commander.core.discovery.joining import AliasEvidence, Basis
from incident_commander.core.telemetry import FormerName

from .proxy_backends import ProxyBackend
from .survey import COMPOSE_LABELS, SurveyedSeries

_PUNCTUATION = re.compile(r"[^A-Za-z0-9]+")
"""Matches what Traefik replaces with a hyphen in a name."""


def join_compose_backends(
    draft: TopologyDraft, backends: Iterable[ProxyBackend], containers: Sequence[SurveyedSeries]
) -> list[FormerName]:
    """Make each such backend an alias of its Compose service, and return the services that this replaces."""
    unknown = {each.name: each for each in backends if not draft.find_service(each.plain_name)}
    replaced = []
    for written, name, reason in _default_backends(draft, containers):
        backend = unknown.get(written)
        if backend and (service := draft.add_service(name, reason)):
            aliases = (backend.plain_name, backend.name)
            draft.join(AliasEvidence(Basis.BACKEND, alias, service, reason) for alias in aliases)
            replaced.append(FormerName(name=ServiceName(backend.plain_name), service=service, aliases=aliases))
    return replaced


def _default_backends(draft: TopologyDraft, containers: Sequence[SurveyedSeries]) -> Iterator[tuple[str, str, str]]:
    """Yield the backend of each Compose service, its name here and the reason. Ambiguous names are left out."""
    of_service, of_project = COMPOSE_LABELS
    pairs = sorted({(each.labels.get(of_service, ""), each.labels.get(of_project, "")) for each in containers})
    written = {pair: _PUNCTUATION.sub("-", "-".join(pair)) for pair in pairs if all(pair)}
    projects, meanings = Counter(service for service, _ in written), Counter(written.values())
    for (service, project), backend in written.items():
        name = draft.find_service(f"{project}-{service}") or (service if projects[service] == 1 else "")
        if name and meanings[backend] == 1:
            reason = (
                f"Traefik names the backend {backend} after the service {service} of the Compose project {project}."
            )
            yield f"{backend}@docker", name, reason
