"""Asks all managers for their services, and gives each one a name that it keeps.

A name carries the rights of its section in the policy file. So the name of a user's service always ends in `@USER`,
and no service gets a name that a unit, a listed program or an earlier service has.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence

from ..limits import DETAILED_HISTORY_SECONDS, Json
from ..users import get_user_name
from .base import ManagedService, ProcessTree
from .containerd import find_containerd_services
from .docker import find_docker_services
from .pm2 import find_pm2_services
from .podman import find_podman_services
from .service_folders import find_runit_services, find_s6_services
from .supervisord import find_supervisord_services
from .user_units import find_user_units

MANAGERS = (
    find_user_units,
    find_docker_services,
    find_podman_services,
    find_containerd_services,
    find_supervisord_services,
    find_pm2_services,
    find_runit_services,
    find_s6_services,
)
"""If two managers claim a process, the later one gets it, because it can run inside of the earlier one."""
MANAGED_NAME = re.compile(r"\w[\w:.@\\-]{0,150}", re.ASCII)
RUNTIME_HELPERS = frozenset((
    "docker", "docker-compose", "podman", "conmon", "slirp4netns", "pasta", "pasta.avx2", "rootlessport", "exe",
    "fuse-overlayfs", "aardvark-dns", "catatonit", "podman pause", "rootlesskit",
))  # fmt: skip
"""The programs of a unit that does nothing but run a container."""


def list_managed_services(tree: ProcessTree) -> list[ManagedService]:
    """Return the services of all managers, without those that stopped long ago and that nobody has listed."""
    sample = tree.sample
    known_keys = {service["managed"]["key"] for service in sample.part("services").values() if "managed" in service}
    chosen: dict[str, ManagedService] = {}
    for find_services in MANAGERS:
        for service in sorted(find_services(tree), key=_recency):
            is_recent = _recency(service)[1] > sample.now - DETAILED_HISTORY_SECONDS
            has_just_failed = is_recent and service.facts.get("state") in ("failed", "starting")
            is_listed = not sample.policy.services.keys().isdisjoint(_list_possible_names(service))
            if not all(map(MANAGED_NAME.fullmatch, service.names)):
                sample.add_warning(
                    f"A service of {service.manager} is left out, because its name has unsupported characters."
                )
            elif service.roots or service.key in known_keys or is_listed or has_just_failed:
                chosen[service.key] = service
    return list(chosen.values())


def _recency(service: ManagedService) -> tuple[bool, float]:
    return bool(service.roots), service.facts.get("changed_at") or 0


def _list_possible_names(service: ManagedService) -> list[str]:
    ending = f"@{get_user_name(service.owner)}" if service.owner else ""
    return [name + ending for name in (*service.names, f"{service.names[-1]}-{service.manager}")]


def name_managed_services(
    tree: ProcessTree, services: Sequence[ManagedService], units: dict[str, dict[str, str]], taken: Collection[str]
) -> dict[str, ManagedService]:
    """Return the services by their names. A container that a unit runs has that unit's name.

    Args:
        taken: The names of the units, and of the listed services that have processes of their own.
    """
    known = tree.sample.part("services")
    earlier_names = {service["managed"]["key"]: name for name, service in known.items() if "managed" in service}
    named: dict[str, ManagedService] = {}
    unnamed = []
    for service in _join_user_units(tree, services):
        if unit := _find_wrapping_unit(tree, service, units, earlier_names.get(service.key, "")):
            named.setdefault(unit, service._replace(restart=(), journal=(), kind="unit"))
        else:
            unnamed.append(service)
    claimants = defaultdict(list)
    for service in unnamed:
        claimants[_list_possible_names(service)[0]].append(service)
    for service in sorted(unnamed, key=lambda service: (service.key not in earlier_names, not service.roots)):
        names = _rank_names(service, earlier_names.get(service.key, ""), claimants, tree.sample.policy.services, known)
        if name := next((name for name in names if name not in taken and name not in named), ""):
            named[name] = service
    for name, service in named.items():
        if earlier_names.get(service.key, name) not in (name, *named):
            del known[earlier_names[service.key]]  # It has been renamed, and has not stopped.
    return named


def _rank_names(
    service: ManagedService,
    earlier_name: str,
    claimants: dict[str, list[ManagedService]],
    listed: Collection[str],
    known: Json,
) -> Iterator[str]:
    """Yield the names that a service may have: a listed one, its earlier one, and then the shortest."""
    names = _list_possible_names(service)
    if len(service.names) > 1 and names[0] != earlier_name:
        # A short name such as `db` says nothing if two projects use it, even while one of them is down.
        rivals = [other for other in claimants[names[0]] if other is not service and (other.roots or not service.roots)]
        if rivals or "managed" in known.get(names[0], {}):
            del names[0]
    yield from (name for name in reversed(names) if name in listed)
    yield from (name for name in names if name == earlier_name)
    yield from names


def _find_wrapping_unit(
    tree: ProcessTree, service: ManagedService, units: dict[str, dict[str, str]], earlier_name: str
) -> str:
    """Return the unit that only runs this container, as with Quadlet or `ExecStart=docker run`, or an empty string."""
    if not service.is_container or not units:
        return ""
    if earlier_name in units and tree.sample.part("services")[earlier_name]["kind"] == "unit":
        return earlier_name
    monitor = tree.by_pid.get(tree.by_pid[service.roots[0]].parent) if service.roots else None
    if monitor and monitor.program == "conmon" and units.get(monitor.unit, {}).get("MainPID") == str(monitor.pid):
        return monitor.unit
    name = next((name for name in service.names if name in units), "")
    if service.owner or not name:
        return ""
    main_process = tree.by_pid.get(int(units[name].get("MainPID", 0)))
    return name if main_process and main_process.program in RUNTIME_HELPERS else ""


def _join_user_units(tree: ProcessTree, services: Sequence[ManagedService]) -> list[ManagedService]:
    """Make one service of a user's unit and the container that it only runs."""
    joined = {service.key: service for service in services}
    containers = {
        (service.owner, tree.by_pid[service.roots[0]].parent): service
        for service in services
        if service.manager == "podman" and service.roots
    }
    for unit in services:
        if container := containers.get((unit.owner, unit.facts.get("main_pid", 0))):
            del joined[container.key]
            joined[unit.key] = unit._replace(
                roots=[*container.roots, *unit.roots],
                facts={**container.facts, **unit.facts, "is_one_off": False},
                logs=container.logs,
                published=container.published,
                mounts=container.mounts,
            )
    return list(joined.values())
