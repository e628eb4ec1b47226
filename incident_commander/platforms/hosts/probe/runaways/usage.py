"""Measures what each process takes of a host's disks, CPU, memory, connections and ports."""

from __future__ import annotations

import contextlib
import os
from collections import defaultdict
from collections.abc import Iterator
from operator import itemgetter
from typing import NamedTuple

from ..collectors.services import LASTING_KINDS
from ..collectors.sockets import HOST_NETWORK, list_sockets
from ..collectors.writers import measure_process_age
from ..history import Process, Sample
from ..limits import Json
from ..managers.base import list_open_paths
from .files import is_runaway_growth
from .owners import ProcessOwners

MIN_RUNAWAY_CORES = 0.3
"""A busy loop gets only a part of a core on a host that is overloaded."""
MIN_RUNAWAY_MEMORY_SHARE = 0.2
MIN_RUNAWAY_CONNECTIONS = 10
"""The connections to one server. Only the server of Incident Commander can tell whether they are most of them."""
MAX_EXAMINED_SERVERS = 5
"""For how many servers the holders of connections are looked for. Each search reads their open files again."""
MIN_SHARE_OF_RUNAWAY = 0.1
"""A process counts towards the total of its script if it takes this share of a threshold."""
MIN_CPU_PERIOD_SECONDS = 20
"""The use of CPU is measured over at least this time, so that a command that has just started is no runaway."""


class Usage(NamedTuple):
    """What a process takes of a resource. It is a runaway if the amounts of its script reach `threshold`."""

    process: Process
    resource: str
    subject: str
    amount: float
    threshold: float
    port: int = 0


def measure_usage(sample: Sample, owners: ProcessOwners) -> list[Usage]:
    measures = (_measure_disks, _measure_cpu, _measure_resident_memory, _measure_connections, _measure_ports)
    return [usage for measure in measures for usage in measure(sample, owners)]


def _measure_disks(sample: Sample, owners: ProcessOwners) -> Iterator[Usage]:
    for disk in sample.part("disks").values():
        for growth in disk["grown"]:
            writer = owners.by_pid.get((growth.get("writer") or {}).get("pid", 0))
            if writer and is_runaway_growth(disk, growth):
                yield Usage(writer, "disk", growth["path"], growth["bytes"], 0)


def _measure_cpu(sample: Sample, owners: ProcessOwners) -> Iterator[Usage]:
    """Yield the cores that each process has used lately, together with its children that have ended."""
    earlier, sample.state["process_cpu"] = sample.part("process_cpu"), {}
    min_cores = MIN_SHARE_OF_RUNAWAY * MIN_RUNAWAY_CORES
    inherited = _sum_cpu_of_ended(earlier, owners)
    for process in owners.by_pid.values():
        if process.cpu_seconds < min_cores * MIN_CPU_PERIOD_SECONDS:
            continue
        key, now = identify_process(process), [sample.now, process.cpu_seconds]
        marks = earlier[key]["marks"] if key in earlier else [[sample.now - measure_process_age(process), 0.0]]
        marks = [[at, seconds + inherited[process.pid]] for at, seconds in marks]
        old = [mark for mark in marks if sample.now - mark[0] >= MIN_CPU_PERIOD_SECONDS][-1:]
        if key not in earlier or old == marks[-1:]:
            marks = [*marks[-1:], now]
        sample.part("process_cpu")[key] = {"parent": process.parent, "marks": marks}
        for at, seconds in old:
            cores = min((process.cpu_seconds - seconds) / (sample.now - at), os.cpu_count() or 1)
            if cores >= min_cores:
                yield Usage(process, "cpu", "", cores, MIN_RUNAWAY_CORES)


def _sum_cpu_of_ended(earlier: Json, owners: ProcessOwners) -> dict[int, float]:
    """Return the old CPU time of each process's ended children, which the kernel has only now added to its own."""
    seconds: dict[int, float] = defaultdict(float)
    for key in earlier.keys() - map(identify_process, owners.by_pid.values()):
        seconds[earlier[key]["parent"]] += earlier[key]["marks"][-1][1]
    return seconds


def _measure_resident_memory(sample: Sample, owners: ProcessOwners) -> Iterator[Usage]:
    threshold = MIN_RUNAWAY_MEMORY_SHARE * sample.part("host").get("memory_bytes", 0)
    for process in owners.by_pid.values():
        if process.memory_bytes >= MIN_SHARE_OF_RUNAWAY * threshold > 0:
            yield Usage(process, "memory", "", process.memory_bytes, threshold)


def _measure_connections(sample: Sample, owners: ProcessOwners) -> Iterator[Usage]:
    """Yield the connections of processes outside any service. A service is expected to have a pool of them."""
    crowds = (entry for entry in sample.part("connections").values() if entry["open"] >= MIN_RUNAWAY_CONNECTIONS)
    of_strays = sorted((entry for entry in crowds if owners.list_strays(entry["service"])), key=itemgetter("open"))
    for connection in of_strays[-MAX_EXAMINED_SERVERS:]:
        pid = sample.part("services").get(connection["service"], {}).get("managed", {}).get("network_pid")
        sockets = list_sockets(sample, f"/proc/{pid}/net" if pid else HOST_NETWORK)
        address, port = connection["address"], connection["port"]
        inodes = {entry.inode for entry in sockets if (entry.peer_address, entry.peer_port) == (address, port)}
        for process, count in _count_held_sockets(owners.list_strays(connection["service"]), inodes):
            yield Usage(process, "connections", address, count, MIN_RUNAWAY_CONNECTIONS, port)


def _measure_ports(sample: Sample, owners: ProcessOwners) -> Iterator[Usage]:
    """Yield the processes outside any service that listen on the port that a service used to listen on."""
    listeners = _list_current_tcp_listeners(sample)
    current_services = _map_ports_to_services(listeners, sample, owners)
    earlier_services = _recall_service_ports(sample, current_services)
    sample.state["service_ports"] = {**earlier_services, **current_services}

    open_ports = {str(listener["port"]) for listener in listeners}
    lost_ports = earlier_services.keys() - current_services.keys()
    for port in open_ports & lost_ports:
        for process in _find_strays_on_port(int(port), sample, owners):
            yield Usage(process, "port", earlier_services[port], amount=1, threshold=0, port=int(port))


def _list_current_tcp_listeners(sample: Sample) -> list[Json]:
    """Return the TCP listeners of this sample, without those in a container's own network."""
    on_host = (listener for listener in sample.part("listeners").values() if not listener.get("is_internal"))
    return [listener for listener in on_host if listener["protocol"] == "tcp" and listener["last_seen"] == sample.now]


def _map_ports_to_services(listeners: list[Json], sample: Sample, owners: ProcessOwners) -> dict[str, str]:
    """Return the service that listens on each port. A port is a string here, because it is stored as a key in JSON."""
    services = {}
    for listener in listeners:
        name = listener["service"]
        is_lasting = sample.part("services").get(name, {}).get("kind") in LASTING_KINDS
        if is_lasting and not owners.list_strays(name):
            services[str(listener["port"])] = name
    return services


def _recall_service_ports(sample: Sample, current_services: dict[str, str]) -> dict[str, str]:
    """Return the service that each port had in earlier samples. One that has opened a new port gave up its old ones."""
    recorded = sample.part("service_ports")
    moved = {name for port, name in current_services.items() if recorded.get(port) != name}
    return {port: name for port, name in recorded.items() if name in sample.part("services") and name not in moved}


def _find_strays_on_port(port: int, sample: Sample, owners: ProcessOwners) -> Iterator[Process]:
    """Yield the processes outside any service that listen on a port."""
    for entry in list_sockets(sample, HOST_NETWORK):
        if entry.state == "listening" and entry.port == port:
            for process, _ in _count_held_sockets(owners.list_strays(entry.service), {entry.inode}):
                yield process


def _count_held_sockets(processes: list[Process], inodes: set[int]) -> Iterator[tuple[Process, int]]:
    """Yield the processes that hold some sockets. One that a child has inherited counts for the parent."""
    unclaimed = {f"socket:[{inode}]" for inode in inodes}
    for process in processes:
        with contextlib.suppress(OSError):  # The process has ended.
            if held := unclaimed.intersection(list_open_paths(process.pid)):
                unclaimed -= held
                yield process, len(held)


def identify_process(process: Process) -> str:
    """Return a process's ID with its start time, which no other process has until the host boots again."""
    return f"{process.pid}:{process.start_ticks}"
