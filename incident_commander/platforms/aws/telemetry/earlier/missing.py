"""Adds the resources that AWS no longer lists to a diagnosis, if another resource still refers to them."""

from collections.abc import Collection, Iterable, Mapping, Sequence

from incident_commander.core.aws.account import Link, Resource
from incident_commander.core.aws.account_fields import normalise_aws_identifier

from .history import ResourceHistory


def add_missing_resources(
    resources: Sequence[Resource], gone: Iterable[ResourceHistory], listed: Collection[str]
) -> tuple[Resource, ...]:
    """Return some resources and the deleted ones that they refer to, with a link for each such reference.

    Args:
        listed: The IDs and aliases of the resources that AWS lists now. A new resource may have an old one's name.
    """
    existing = {resource.id for resource in resources if resource.is_current and not resource.is_missing}
    gone_by_identifier = {
        identifier: history
        for history in gone
        for identifier in (history.id, *history.aliases)
        if history.id not in existing and identifier not in listed
    }
    completed = {resource.id: resource for resource in resources}
    for resource in resources:
        deleted = _deleted_references(resource, gone_by_identifier)
        if deleted:
            completed[resource.id] = _with_links_to(resource, deleted)
        for history in deleted:
            completed[history.id] = _as_missing(history)
    return tuple(completed.values())


def _deleted_references(resource: Resource, gone: Mapping[str, ResourceHistory]) -> list[ResourceHistory]:
    if resource.is_missing or resource.id in gone:
        return []
    identifiers = (*(link.to for link in resource.links), *map(normalise_aws_identifier, resource.references))
    return list({gone[each].id: gone[each] for each in identifiers if each in gone}.values())


def _with_links_to(resource: Resource, deleted: Iterable[ResourceHistory]) -> Resource:
    linked = {link.to for link in resource.links}
    new_links = [Link(kind="uses", to=history.id) for history in deleted if history.id not in linked]
    return resource.model_copy(update={"links": (*resource.links, *new_links)})


def _as_missing(history: ResourceHistory) -> Resource:
    return Resource(
        kind=history.kind,
        noun=history.noun,
        id=history.id,
        name=history.name,
        aliases=history.aliases,
        service=history.service,
        is_missing=True,
        last_seen_at=history.last_seen_at,
    )
