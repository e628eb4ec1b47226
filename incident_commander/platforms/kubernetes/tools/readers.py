"""Defines the tool with which a model reads the collected Kubernetes objects, as short lines."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from datetime import datetime
from functools import partial

from pydantic import Field, JsonValue

from incident_commander.core.kubernetes import ClusterState, KubernetesEvent, Object, Pod, map_workload_to_service
from incident_commander.llm.investigation.citations import Note
from incident_commander.llm.investigation.readers import Reader, ReaderScope

_BOOKKEEPING = frozenset(("uid", "resourceVersion", "managedFields", "ownerReferences", "generation", "namespace"))
_MAX_OBJECTS_PER_KIND = 2
"""The number of a component's objects of one kind that are shown. Its other pods are usually the same."""

Test = Callable[[str], bool]
Wanted = Callable[[str | None, Iterable[str]], bool]
"""Decides by the service of an object, which the reader must be allowed to see, and by the object's other names."""


class ClusterObjectReader(Reader):
    """Read Kubernetes objects of any kind, also custom resources. `containing` selects their fields."""

    name, title, signal = "read_cluster_objects", "cluster objects", "cluster"
    kind: str = Field(default="", max_length=80, description="such as Pod or Event; omit it to list the kinds")

    def lines(self, scope: ReaderScope) -> Iterator[str]:
        for state in scope.seen.clusters:
            yield from _describe_objects(state, self.kind, partial(self._has, scope), self._matches)


def _describe_objects(state: ClusterState, kind: str, is_wanted: Wanted, matches: Test) -> Iterator[str]:
    """Yield the matching fields of the wanted objects, failing and new ones first. Without a kind, list the objects."""
    for stored_kind, objects in state.objects.items():
        if kind and _short_kind(stored_kind) != _short_kind(kind):
            continue
        wanted = _wanted_objects(state, objects, is_wanted)
        if kind:
            yield from _lines_of_kind(stored_kind, wanted, matches)
        elif services := dict.fromkeys(service for service, _ in wanted):
            yield f"-: {stored_kind} objects of {', '.join(services)}"


def _short_kind(kind: str) -> str:
    """Return a kind in lower case and without its API group."""
    return kind.partition(".")[0].casefold()


def _wanted_objects(state: ClusterState, objects: Iterable[Object], is_wanted: Wanted) -> Iterator[tuple[str, Object]]:
    """Yield each wanted object with its service, failing and new ones first."""
    for each in sorted(objects, key=_interest, reverse=True):
        service = _service_of(state, each)
        if is_wanted(service, [each.owner.name] if each.owner else []):
            yield service, each


def _service_of(state: ClusterState, item: Object) -> str:
    if item.owner and item.owner.kind == "Deployment":
        return map_workload_to_service(state.names, item.namespace, item.owner.name)
    if isinstance(item, KubernetesEvent):
        return state.service_named(item.involved_object)
    return state.service(item)


def _lines_of_kind(kind: str, objects: Iterable[tuple[str, Object]], matches: Test) -> Iterator[str]:
    """Yield the matching lines of all events, or of the first few other objects of each service."""
    counts: Counter[str] = Counter()
    for service, each in objects:
        counts[service] += 1
        if isinstance(each, KubernetesEvent):
            yield from filter(matches, [_event_line(service, each)])
        elif counts[service] <= _MAX_OBJECTS_PER_KIND:
            yield from _object_lines(service, kind, each, matches)
    left_out = sum(max(0, count - _MAX_OBJECTS_PER_KIND) for count in counts.values())
    if left_out and kind != KubernetesEvent.kind:
        yield Note(f"{left_out} more objects were left out")


def _event_line(service: str, event: KubernetesEvent) -> str:
    description = f"{event.last:%H:%M:%S} {event.type} {event.reason} of {event.about}: {event.message}"
    return f"{service}: {' '.join(description.split())}"


def _object_lines(service: str, kind: str, item: Object, matches: Test) -> list[str]:
    """Return a heading and the object's matching fields, or nothing if no field matches."""
    fields = _fields("", item.model_dump(mode="json", by_alias=True, exclude_defaults=True))
    lines = [f"{service}: {each}" for each in fields if matches(each)]
    return [f"{service}: {kind} {item.path}", *lines] if lines else []


def _interest(found: Object) -> tuple[bool, datetime]:
    if isinstance(found, KubernetesEvent):
        return found.type == "Warning", found.last
    return isinstance(found, Pod) and not found.ready, found.created


def _fields(path: str, part: JsonValue) -> Iterator[str]:
    """Yield one line for each field of a Kubernetes object.

    An environment variable is written as NAME=value, because secrets are recognised in that form.
    """
    if isinstance(part, dict) and part.keys() == {"name", "value"}:
        yield f"{path}: {part['name']}={part['value']}"
    elif isinstance(part, dict) and {"type", "status"} <= part.keys():
        yield f"{path}: {' '.join(str(each) for each in part.values() if each)}"
    elif isinstance(part, dict):
        for name, each in part.items():
            if name not in _BOOKKEEPING and not name.endswith("last-applied-configuration"):
                yield from _fields(f"{path}.{name}".removeprefix(".").removeprefix("spec.template."), each)
    elif isinstance(part, list) and any(isinstance(each, dict) for each in part):
        for index, each in enumerate(part):
            yield from _fields(f"{path}[{index}]", each)
    else:
        yield f"{path}: {' '.join(map(str, part)) if isinstance(part, list) else part}"
