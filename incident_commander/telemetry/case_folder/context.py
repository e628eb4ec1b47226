"""Reads the context of an incident: deployments, commits and flags as changes, and the topology."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import datetime
from pathlib import Path
from typing import get_args

from pydantic import JsonValue, ValidationError

from incident_commander.core.aws.account import ApiCall
from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Change, ChangeKind, GitOps, ReleaseStep, Service, ServiceKind, Topology

from ..fields import (
    SERVICES,
    TIMES,
    Fields,
    coerce_number,
    coerce_text,
    format_field_value,
    parse_service_field,
    parse_time_field,
    pick_field,
)
from .documents import CaseFileEntry, Skipped, UnusableFile, read_document, read_entries

SOURCE, FAILURE = "read_from", "rollout_failure"
"""The JSON keys under which `Change.source` and `Change.failure` are stored."""
_COMMITS = ("sha", "commit_sha", "commit", "id", "hash", "revision")
_DEPLOYED = ("commit_sha", "sha", "commit", "revision", "version", "id")
_AUTHORS = ("author", "actor", "user", "by", "deployed_by")
_MESSAGES = ("message", "summary", "title", "description")
_VERSIONS = ("version", "tag", "release", "image")
_FILES = ("files_changed", "files", "paths")
_DIFFS = ("diff", "patch")
_DEPLOYED_KINDS: tuple[ChangeKind, ...] = ("config", "scaling")
"""The kinds of change, other than `deploy`, that an entry in the deployments file may have."""
_FLAGS = ("flag", "name", "key", "id")
_TURNED = ("change", "value", "state", "to", "new_value")
_LISTS_OF_SERVICES = ("services", "nodes")
_LISTS_OF_CALLS = ("calls", "edges", "dependencies", "links")
_ENDS = (("caller", "callee"), ("from", "to"), ("source", "target"), ("client", "server"), ("parent", "child"))
_KINDS: tuple[ServiceKind, ...] = get_args(ServiceKind)


def read_deploys(path: Path, skipped: Skipped) -> Iterable[Change]:
    """Read the deployments. Each `reference` is the deployed commit, if the file gives one."""
    return _read_changes(path, skipped, _DEPLOYED, _deploy)


def read_commits(path: Path, skipped: Skipped) -> Iterable[Change]:
    """Read the commits, each with its diff and changed files."""
    return _read_changes(path, skipped, _COMMITS, _commit)


def read_flags(path: Path, skipped: Skipped) -> Iterable[Change]:
    return _read_changes(path, skipped, _FLAGS, _flag)


def read_topology(path: Path, skipped: Skipped) -> Iterable[Topology]:
    """Read the services and the calls between them. Raises UnusableFile.

    The file may contain lists of services and calls, or a mapping from each service to its dependencies.
    """
    return (_topology(read_document(path), skipped),)


def _read_changes(
    path: Path,
    skipped: Skipped,
    references: Sequence[str],
    build: Callable[[CaseFileEntry, datetime, str, Skipped], Change],
) -> Iterator[Change]:
    """Build a change from each entry that has a time, and a reference in one of the given fields."""
    for entry in read_entries(path, skipped):
        written = pick_field(entry.fields, TIMES)
        if (at := parse_time_field(written)) is None:
            skipped.skip(entry.place, f"the time {format_field_value(written)} cannot be read")
        elif reference := coerce_text(pick_field(entry.fields, references)):
            yield build(entry, at, reference, skipped)
        else:
            skipped.skip(entry.place, f"it has no {references[0]!r}")


def _deploy(entry: CaseFileEntry, at: datetime, reference: str, skipped: Skipped) -> Change:
    fields = entry.fields
    told = " ".join(
        part
        for part in ("deploy", coerce_text(pick_field(fields, _VERSIONS)), coerce_text(pick_field(fields, _MESSAGES)))
        if part
    )
    return Change(
        at=at,
        service=parse_service_field(pick_field(fields, SERVICES)),
        kind=next((kind for kind in _DEPLOYED_KINDS if fields.get("kind") == kind), "deploy"),
        reference=reference,
        summary=coerce_text(fields.get("summary")) or told,
        author=coerce_text(pick_field(fields, _AUTHORS)),
        detail=coerce_text(pick_field(fields, _DIFFS)),
        files=_texts(pick_field(fields, _FILES)),
        source=coerce_text(fields.get(SOURCE)),
        failure=coerce_text(fields.get(FAILURE)),
        steps=tuple(_steps(entry, skipped)),
        gitops=_gitops(entry, skipped),
        call=_call(entry, skipped),
    )


def _steps(entry: CaseFileEntry, skipped: Skipped) -> Iterator[ReleaseStep]:
    given = entry.fields.get("steps")
    for number_, step in enumerate(given if isinstance(given, list) else (), 1):
        if not isinstance(step, dict) or (finished := parse_time_field(pick_field(step, ("finished", *TIMES)))) is None:
            skipped.skip(f"step {number_} of {entry.place}", "its 'finished' field is missing or is not a valid time")
            continue
        started, stopped = (_texts(step.get(key)) for key in ("started_instances", "stopped_instances"))
        yield ReleaseStep(finished=finished, started_instances=started, stopped_instances=stopped)


def _call(entry: CaseFileEntry, skipped: Skipped) -> ApiCall | None:
    try:
        return ApiCall.model_validate(given) if isinstance(given := entry.fields.get("call"), dict) else None
    except ValidationError:
        skipped.skip(f"'call' of {entry.place}", "it is not an AWS API call in the form that an export writes")
        return None


def _gitops(entry: CaseFileEntry, skipped: Skipped) -> GitOps | None:
    try:
        return GitOps.model_validate(given) if (given := entry.fields.get("gitops")) else None
    except ValidationError:
        skipped.skip(f"'gitops' of {entry.place}", "it needs 'kind', 'name', and 'Argo CD' or 'Flux' as 'tool'")
        return None


def _commit(entry: CaseFileEntry, at: datetime, reference: str, skipped: Skipped) -> Change:
    fields = entry.fields
    return Change(
        at=at,
        service=parse_service_field(pick_field(fields, SERVICES)),
        kind="commit",
        reference=reference,
        summary=coerce_text(pick_field(fields, _MESSAGES)),
        author=coerce_text(pick_field(fields, _AUTHORS)),
        detail=coerce_text(pick_field(fields, _DIFFS)),
        files=_texts(pick_field(fields, _FILES)),
        source=coerce_text(fields.get(SOURCE)),
    )


def _flag(entry: CaseFileEntry, at: datetime, reference: str, skipped: Skipped) -> Change:
    fields = entry.fields
    turned = coerce_text(pick_field(fields, _TURNED))
    return Change(
        at=at,
        service=parse_service_field(pick_field(fields, SERVICES)),
        kind="flag",
        reference=reference,
        summary=coerce_text(fields.get("summary")) or f"flag {reference} {turned}".rstrip(),
        author=coerce_text(pick_field(fields, _AUTHORS)),
        detail=turned,
        source=coerce_text(fields.get(SOURCE)),
    )


def _texts(given: JsonValue) -> tuple[str, ...]:
    return tuple(coerce_text(name) for name in given if isinstance(name, str)) if isinstance(given, list) else ()


def _topology(document: JsonValue, skipped: Skipped) -> Topology:
    if isinstance(document, list):
        document = {"calls": document}
    if not isinstance(document, dict):
        raise UnusableFile("line 1: this is neither an object nor an array; give the calls as a list of pairs")
    listed = pick_field(document, _LISTS_OF_SERVICES)
    given = pick_field(document, _LISTS_OF_CALLS)
    if listed is None and given is None:
        given = document
    calls = tuple(dict.fromkeys((*_calls(given, skipped), *_own_calls(listed))))
    services = {each.name: each for each in _services(listed, skipped)}
    for name in sorted({name for call in calls for name in call} - services.keys()):
        services[name] = Service(name=name, kind="unknown")
    return Topology(services=tuple(services.values()), calls=calls)


def _services(listed: JsonValue, skipped: Skipped) -> Iterator[Service]:
    if isinstance(listed, dict):
        listed = [{**(value if isinstance(value, dict) else {}), "name": name} for name, value in listed.items()]
    for place, each in enumerate(listed if isinstance(listed, list) else (), 1):
        fields: Fields = each if isinstance(each, dict) else {"name": each}
        name = parse_service_field(pick_field(fields, ("name", "service", "id")))
        if name is None:
            skipped.skip(f"service {place}", "it has no name")
            continue
        kind = coerce_text(pick_field(fields, ("kind", "type"))).lower()
        tier = coerce_number(fields.get("tier"))
        yield Service(
            name=name,
            kind=next((known for known in _KINDS if known == kind), "unknown"),
            tier=int(tier) if tier is not None and 0 <= tier < 100 else 2,
        )


def _own_calls(listed: JsonValue) -> Iterator[tuple[ServiceName, ServiceName]]:
    """Yield a (caller, dependency) pair for each dependency that a service's entry lists."""
    for each in listed if isinstance(listed, list) else ():
        if (
            isinstance(each, dict)
            and (caller := parse_service_field(pick_field(each, ("name", "service", "id")))) is not None
        ):
            callees = pick_field(each, ("depends_on", "dependencies", "calls", "downstream"))
            for callee in callees if isinstance(callees, list) else ():
                if (named := parse_service_field(callee)) is not None and named != caller:
                    yield caller, named


def _calls(given: JsonValue, skipped: Skipped) -> Iterator[tuple[ServiceName, ServiceName]]:
    pairs: list[tuple[str, JsonValue, JsonValue]] = []
    if isinstance(given, dict):
        for name, callees in given.items():
            each = callees if isinstance(callees, list) else [callees]
            pairs.extend((f"the calls of {format_field_value(name)}", name, callee) for callee in each)
    elif isinstance(given, list):
        for number_, call in enumerate(given, 1):
            place = f"call {number_}"
            if isinstance(call, list) and len(call) == 2:
                pairs.append((place, call[0], call[1]))
            elif isinstance(call, dict):
                ends = next(((call[a], call[b]) for a, b in _ENDS if a in call and b in call), (None, None))
                pairs.append((place, *ends))
            else:
                skipped.skip(place, "this is not a pair of a caller and a callee")
    for place, first, second in pairs:
        caller, callee = parse_service_field(first), parse_service_field(second)
        if caller is None or callee is None:
            skipped.skip(place, "it names no caller, or no callee")
        elif caller != callee:
            yield caller, callee
