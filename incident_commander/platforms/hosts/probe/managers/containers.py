"""Turns what Docker or Podman knows about a container into a service, without its command and its environment."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from datetime import datetime

from ..limits import MAX_MOUNTS, MAX_NAME_CHARACTERS, MAX_PUBLISHED_PORTS, Json
from .base import ManagedService, describe_exit_status

COMPOSE_PROJECT = "com.docker.compose.project"
COMPOSE_SERVICE = "com.docker.compose.service"
SHORT_ID_CHARACTERS = 12
CONTAINER_ID = re.compile(r"[0-9a-f]{64}")
RUNTIME_TIME = re.compile(r"([2-9][\d-]{9}T[\d:]{8})(\.\d+)?(Z|[+-]\d\d:\d\d)")


def describe_container(
    manager: str,
    owner: int,
    container: Json,
    roots: Sequence[int],
    restart: Sequence[str],
    read_exit_reason: Callable[[float], str],
) -> ManagedService:
    """Return the service for a container, whose fields have the keys that `read_container_fields` gives them."""
    name = container["name"]
    names = _list_container_names(name, container["project"], container["service"])
    facts = {
        "container_id": container["id"][:SHORT_ID_CHARACTERS],
        "image": container["image"],
        "image_id": container["image_id"],
        "runtime": list(restart[:-2]),  # Its client, without the words `restart ID`.
        "restarts": container["restarts"],
        "is_one_off": names == [name] and container.get("has_restart_policy") is False,
        "exit_reason": "",
        "changed_at": container["finished_at"],
    }
    if not roots:
        facts["exit_reason"] = container["exit_reason"]
        has_failed = container["exit_reason"] and not container["was_stopped"]
        facts["state"] = "failed" if has_failed else "stopped"
    if container["status"] in ("restarting", "paused") and bool(roots) == (container["status"] == "paused"):
        facts["state"] = "paused" if roots else "starting"
    return ManagedService(
        manager,
        owner,
        names=names,
        handle=name,
        roots=roots,
        facts=facts,
        restart=restart,
        logs=[container["log"]] if container["log"] else [],
        journal=[f"CONTAINER_NAME={name}", f"_UID={owner}"] if container["uses_journal"] else [],
        published=container["published"],
        mounts=container.get("mounts", ()),
        kind="process" if container["is_temporary"] else "container",
        read_exit_reason=read_exit_reason,
    )


def read_container_fields(fields: Json) -> Json:
    """Return the fields that the probe keeps of a container, from those that Docker and Podman have in common."""
    if not CONTAINER_ID.fullmatch(fields["ID"]):
        raise ValueError("a container has an invalid ID")
    status = int(fields.get("ExitCode") or 0)
    driver = fields.get("LogDriver") or "json-file"
    return {
        "id": fields["ID"],
        "name": _as_short_text(fields["Name"]).lstrip("/"),
        "project": _as_short_text(fields.get(COMPOSE_PROJECT)),
        "service": _as_short_text(fields.get(COMPOSE_SERVICE)),
        "image": _as_short_text(fields.get("ImageName")),
        "image_id": _as_short_text(fields.get("Image")).removeprefix("sha256:")[:SHORT_ID_CHARACTERS],
        "pid": int(fields.get("Pid") or 0),
        "status": _as_short_text(fields.get("Status")),
        "exit_reason": "oom-kill" if status and fields.get("OOMKilled") else describe_exit_status(status),
        "was_stopped": bool(fields.get("HasBeenManuallyStopped")),
        "finished_at": _parse_runtime_time(fields.get("FinishedAt") or ""),
        "restarts": abs(int(fields.get("RestartCount") or 0)) % 2**31,
        "is_temporary": bool(fields.get("AutoRemove")),
        "has_restart_policy": (fields.get("RestartPolicy") or {}).get("Name") not in (None, "", "no"),
        "mounts": _list_container_mounts(fields.get("Mounts") or ()),
        "log": _as_short_text(fields.get("LogPath")) if driver in ("json-file", "k8s-file") else "",
        "uses_journal": driver == "journald",
        "published": _list_published_ports(fields.get("Ports") or {}),
    }


def _as_short_text(value: object) -> str:
    return value[:MAX_NAME_CHARACTERS] if isinstance(value, str) else ""


def _parse_runtime_time(text: str) -> float | None:
    """Return a time of Go, whose nanoseconds Python 3.9 cannot parse. The year 1 means never."""
    parts = RUNTIME_TIME.fullmatch(text)
    if parts is None:
        return None
    whole = datetime.fromisoformat(parts[1] + parts[3].replace("Z", "+00:00")).timestamp()
    return round(whole + float(parts[2] or 0), 3)


def _list_published_ports(ports: Json) -> list[tuple[str, str, int, int]]:
    published = []
    for inner, bindings in ports.items():
        port, _, protocol = inner.partition("/")
        for binding in bindings or ():
            address = _as_short_text(binding.get("HostIp")) or "0.0.0.0"
            if protocol in ("tcp", "udp") and 0 < int(binding["HostPort"] or 0) < 2**16:
                published.append((protocol, address, int(binding["HostPort"]), int(port)))
    return published[:MAX_PUBLISHED_PORTS]


def _list_container_mounts(mounts: Sequence[Json]) -> list[list[str]]:
    pairs = ([_as_short_text(mount.get("Source")), _as_short_text(mount.get("Destination"))] for mount in mounts)
    return [pair for pair in pairs if all(path.startswith("/") and path.isprintable() for path in pair)][:MAX_MOUNTS]


def _list_container_names(name: str, project: str, service: str) -> list[str]:
    """Return the names of a container. Replicas are numbered like the instances of a unit, as in `web@2`.

    An image can set the labels of Compose, so they count only if the container's name agrees with them.
    """
    if task := re.fullmatch(r"(.+)\.(\d+)\.[a-z0-9]{25}", name):  # Swarm gives each new task a new ending.
        return [task[1] if task[2] == "1" else f"{task[1]}@{task[2]}"]
    name = re.sub(r"^[0-9a-f]{12}_", "", name)  # Compose uses this prefix while it replaces a container.
    stem, _, replica = name.replace("_", "-").rpartition("-")
    if not (service and replica.isdigit() and stem == f"{project}-{service}".replace("_", "-")):
        return [name]
    number = "" if replica == "1" else f"@{replica}"
    return [f"{service}{number}", f"{project}-{service}{number}", name]
