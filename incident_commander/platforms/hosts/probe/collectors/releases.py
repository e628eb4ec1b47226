"""Records the releases of services: a switched link, replaced code, or an upgrade of the package that they run."""

from __future__ import annotations

import contextlib
import os
import re
import time
from collections import defaultdict
from collections.abc import Sequence
from itertools import islice

from ..history import Process, Sample
from ..limits import MAX_COMPARING_SECONDS, Json
from ..managers.mounts import get_mounts
from ..system import is_inside
from .code import MAX_CODE_PLACES, find_mounted_code, find_service_code, read_unit_code_paths
from .code_versions import compare_code, list_code_files, read_commit
from .packages import find_package_change
from .services import LASTING_KINDS

MAX_STARTUP_SECONDS = 120
"""For this long after its start, a service may still change its folder, run another program or load code."""
MAX_ROUTINE_SCAN_SECONDS = 0.04
"""The CPU time that one sample spends on the folders of services that have not just started. They take turns."""
MAX_CODE_FILES_PER_FOLDER = 2_000
MAX_CODE_FILES = 10_000
VERSION_IN_PATH = re.compile(r"[0-9a-f]{7,}|[\d.]*\d")


def collect_releases(sample: Sample) -> None:
    """Compare the code of each service with the previous sample. A service that has stopped keeps its places."""
    _locate_code(sample)
    for path, names in _group_code_users(sample, "links").items():
        _compare_link(sample, path, names)
    _compare_code_folders(sample, _group_code_users(sample, "folders"))
    for path, names in _group_code_users(sample, "files").items():
        with contextlib.suppress(OSError):  # It is being replaced.
            _compare_code_place(sample, "files", path, names, {path: os.lstat(path)})


def _group_code_users(sample: Sample, kind: str) -> dict[str, list[str]]:
    """Return the services that use each place of one kind, and forget the places that none uses any more."""
    known, users = sample.part(f"code_{kind}"), defaultdict(list)
    for name, places in sample.part("code_places").items():
        for path in places[kind]:
            users[path].append(name)
    for path in known.keys() - users.keys():
        del known[path]
    return users


def _locate_code(sample: Sample) -> None:
    """Find the code of the services that have started since it was last looked for."""
    known, services = sample.part("code_places"), sample.part("services")
    for name in known.keys() - services.keys():
        del known[name]
    due = []
    for name, service in services.items():
        is_service = service["kind"] in LASTING_KINDS or service.get("has_listened")
        is_settled = known.get(name, {}).get("settled") == service.get("identity")
        is_users_container = "container_id" in service and service["managed"]["owner"]  # It can claim any mount.
        if is_service and sample.processes.get(name) and not is_settled and not is_users_container:
            due.append(name)
    unit_paths = read_unit_code_paths([name for name in due if sample.processes[name][0].unit == name])
    for name in due:
        processes = _select_main_processes(sample.processes[name], services[name])
        if "container_id" in services[name]:
            code = find_mounted_code([source for source, _ in get_mounts(services[name])])
        else:
            code = find_service_code(name, processes, unit_paths.get(name, []))
        known[name] = _update_code_places(sample, name, known.get(name, {}), code, processes)


def _select_main_processes(processes: Sequence[Process], service: Json) -> list[Process]:
    """Return the first process, which may be a wrapper, and the first ones with the most frequent names."""
    first_by_program = {process.program: process for process in reversed(processes)}
    frequent = (first_by_program[name] for name in service["programs"][:2] if name in first_by_program)
    return list(dict.fromkeys((processes[0], *frequent)))


def _update_code_places(sample: Sample, name: str, old: Json, code: Json, processes: Sequence[Process]) -> Json:
    """Return the places to watch. The earlier ones stay while a service is starting, and links stay for good."""
    service = sample.part("services")[name]
    is_settled = sample.now - service["started_at"] > MAX_STARTUP_SECONDS
    places: Json = {
        "settled": service["identity"] if is_settled else None,
        "started_at": service["started_at"],
        "users": code["users"],
        "endings": code["endings"] or old.get("endings", []),
        "running": [*code["folders"], *code["files"]],
    }
    for kind, limit in MAX_CODE_PLACES.items():
        places[kind] = list(dict.fromkeys((*code[kind], *([] if is_settled else old.get(kind, [])))))[:limit]
    # After a switch, the code that still runs may be behind another link, such as `previous`.
    places["links"] = list(filter(os.path.islink, old.get("links", []))) or places["links"]
    if old and old["started_at"] < service["started_at"] - 1 and not places["links"]:
        _note_renamed_code(sample, name, old["running"], places)
    return places


def _note_renamed_code(sample: Sample, name: str, earlier: Sequence[str], places: Json) -> None:
    """Record that a service has started with another version in a path, as in shop-1.3.jar after shop-1.2.jar."""
    left = {VERSION_IN_PATH.sub("", path): path for path in earlier if path not in places["running"]}
    for path in places["running"]:
        if path not in earlier and (before := left.get(VERSION_IN_PATH.sub("", path))):
            sample.add_release(name, "code", os.path.commonpath((before, path)), before, path, places["started_at"])
            return


def _compare_link(sample: Sample, path: str, names: Sequence[str]) -> None:
    try:
        target, status = os.readlink(path), os.lstat(path)
    except OSError:  # It is being replaced.
        return
    old = sample.part("code_links").get(path)
    new = {"target": target, "commit": read_commit(os.path.realpath(path))[0], "owner": [status.st_uid, status.st_gid]}
    sample.part("code_links")[path] = new
    if old and os.path.normpath(old["target"]) != os.path.normpath(target):
        commits = {"previous_commit": old["commit"], "commit": new["commit"]}
        owners = {"before": old.get("owner"), "now": new["owner"]}
        for name in names:
            sample.add_release(name, "link", path, old["target"], target, status.st_ctime, owners=owners, **commits)


def _compare_code_folders(sample: Sample, folders: dict[str, list[str]]) -> None:
    """Scan the folders of the services that have just started, and then those that have waited longest."""
    known, places = sample.part("code_folders"), sample.part("code_places")
    max_files = min(MAX_CODE_FILES_PER_FOLDER, MAX_CODE_FILES // max(1, len(folders)))
    scanned_at = {path: known.get(path, {}).get("scanned_at", 0) for path in folders}
    began = time.process_time()
    for path in sorted(folders, key=scanned_at.__getitem__):
        user = max((places[name] for name in folders[path]), key=lambda user: user["started_at"])
        max_seconds = MAX_COMPARING_SECONDS if user["started_at"] > scanned_at[path] else MAX_ROUTINE_SCAN_SECONDS
        if time.process_time() - began < max_seconds:
            endings = [ending for name in folders[path] for ending in places[name]["endings"]]
            statuses = dict(islice(list_code_files(path, endings), max_files))
            _compare_code_place(sample, "folders", path, folders[path], statuses)
        code = known.get(path)
        if code and len(code["files"]) == max_files and not code["commit"]:
            sample.add_warning(f"{path} has over {max_files:,} files of code, so the probe can miss a release in it.")


def _compare_code_place(
    sample: Sample, kind: str, path: str, names: Sequence[str], statuses: dict[str, os.stat_result]
) -> None:
    old = sample.part(f"code_{kind}").get(path, {})
    is_being_replaced = bool(old) and not statuses
    new = old if is_being_replaced else compare_code(path, old, statuses, sample.part("code_places")[names[0]])
    sample.part(f"code_{kind}")[path] = {**new, "scanned_at": sample.now}
    if not old or (old["version"], old["changed_at"]) == (new["version"], new["changed_at"]):
        return
    package = find_package_change(sample, path, new["changed_at"]) if kind == "files" else None
    commits = {"previous_commit": old["commit"], "commit": new["commit"]}
    for name in names:
        if package and not _has_release(sample, name, package["subject"], package["at"]):
            sample.add_release(name, "package", package["subject"], package["before"], package["now"], package["at"])
        elif not package and not _has_release(sample, name, path, sample.previous_at or 0):
            sample.add_release(name, "code", path, old["version"], new["version"], new["changed_at"], **commits)


def _has_release(sample: Sample, service: str, path: str, since: float) -> bool:
    """Return whether a release of a package, or of a folder around a path, has already been recorded."""
    releases = (event for event in sample.part("events").get("release", []) if event["subject"] == service)
    return any(is_inside(f"{path}/", [event["path"]]) and event["at"] >= since for event in releases)
