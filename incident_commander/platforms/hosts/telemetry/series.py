"""Turns the samples in the hosts' reports into metric series, under the names that the usual exporters give them."""

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.hosts import DiskSample, HostReport, HostSample, HostService, HostState, ServiceSample
from incident_commander.core.telemetry import Details, FloatArray, MetricSeries, Suspect, Window

MIN_SAMPLES = 2
MIN_RATE_SECONDS = 5.0
"""A rate over a shorter time is mostly the rounding of its counter."""


class _Metric(NamedTuple):
    """A metric of the probe. `same_as` has parts of the names of other sources' metrics that measure the same."""

    name: str
    unit: str
    same_as: tuple[str, ...] = ()


_CPU = _Metric("process_cpu_seconds_total", "ratio", ("cpu_seconds", "cpu_cores", "cpu_utilization"))
_MEMORY = _Metric("process_resident_memory_bytes", "bytes", ("resident_memory", "namegroup_memory_bytes"))
_OF_OPEN_FILES = ("open_fds", "open_filedesc")
_OPEN_FILES = _Metric("process_open_fds", "count", _OF_OPEN_FILES)
_OPEN_FILES_LIMIT = _Metric("process_max_fds", "count", _OF_OPEN_FILES)
_PROCESSES = _Metric("process_count", "count", ("num_procs",))
_THREADS = _Metric("process_threads", "count", ("num_threads", "process_threads"))
_INCOMING = _Metric("process_open_connections", "count", ("connections_in_use",))
_OUTGOING = _Metric("process_client_connections", "count")
_OF_DISKS = ("node_filesystem_", "node_disk_utilization")
_DISK_FREE = _Metric("node_filesystem_avail_bytes", "bytes", _OF_DISKS)
_DISK_SIZE = _Metric("node_filesystem_size_bytes", "bytes", _OF_DISKS)
_INODES_FREE = _Metric("node_filesystem_files_free", "count", _OF_DISKS)
_INODES = _Metric("node_filesystem_files", "count", _OF_DISKS)
_AVAILABLE_MEMORY = _Metric("node_memory_MemAvailable_bytes", "bytes", ("node_memory_",))
_TOTAL_MEMORY = _Metric("node_memory_MemTotal_bytes", "bytes", ("node_memory_",))
_LOAD = _Metric("node_load1", "count", ("node_load", "node_cpu_"))
_LIMITS = (_OPEN_FILES_LIMIT, _DISK_SIZE, _INODES, _TOTAL_MEMORY)


class _Measured(NamedTuple):
    metric: _Metric
    times: FloatArray
    values: FloatArray
    labels: str = ""


def build_host_details(
    hosts: Iterable[HostState], suspects: Sequence[Suspect], window: Window, known: Iterable[MetricSeries]
) -> Details:
    """Return the series of the suspected services and machines, except for what the `known` series measure."""
    known_names: dict[str, set[str]] = defaultdict(set)
    for each in known:
        known_names[each.service].add(each.metric)
    wanted = {each.service for each in suspects}
    changing: list[MetricSeries] = []
    constant: list[MetricSeries] = []
    for host in hosts:
        for service, instance, measured in _measured_on(host, wanted):
            is_known = any(part in name for part in measured.metric.same_as for name in known_names[service])
            series = replace(_series(service, measured, window), source=host.source, instance=instance)
            if not is_known and series.values.size >= MIN_SAMPLES:
                is_telling = measured.metric in _LIMITS or np.ptp(series.values) > 0
                (changing if is_telling else constant).append(series)
    return Details(discovered=tuple(changing), constant=tuple(constant))


def transpose_samples(samples: Sequence[HostSample | ServiceSample | DiskSample]) -> FloatArray:
    """Return some samples as one row for each field, with ascending times in the first row."""
    by_time = {each.at: each for each in samples}
    return np.array([by_time[at] for at in sorted(by_time)], dtype=np.float64).T


def _measured_on(host: HostState, wanted: set[ServiceName]) -> Iterator[tuple[ServiceName, str, _Measured]]:
    """Yield each measurement with its service and its instance."""
    if host.report is None:
        return
    units = [service for _, service in host.services]
    for each in host.report.services:
        service = host.service_named(each.name)
        if service and service in wanted and each.samples:
            instance = host.machine if units.count(service) == 1 else f"{host.machine}/{each.name}"
            yield from ((service, instance, measured) for measured in _of_service(each))
    if host.machine in wanted:
        yield from ((ServiceName(host.machine), host.machine, measured) for measured in _of_machine(host.report))


def _of_service(service: HostService) -> Iterator[_Measured]:
    times, cpu_seconds, memory, open_files, processes, threads, incoming, outgoing = transpose_samples(service.samples)
    elapsed, used = np.diff(times), np.diff(cpu_seconds)
    is_valid = (elapsed >= MIN_RATE_SECONDS) & (used >= 0)  # The counter falls when a process ends.
    yield _Measured(_CPU, times[1:][is_valid], used[is_valid] / elapsed[is_valid])
    gauges = {
        _MEMORY: memory,
        _OPEN_FILES: open_files,
        _PROCESSES: processes,
        _THREADS: threads,
        _INCOMING: incoming,
        _OUTGOING: outgoing,
    }
    yield from (_Measured(metric, times, values) for metric, values in gauges.items())
    if service.open_files_limit:
        yield _Measured(_OPEN_FILES_LIMIT, times, np.full(times.size, float(service.open_files_limit)))


def _of_machine(report: HostReport) -> Iterator[_Measured]:
    if report.samples:
        times, available, load = transpose_samples(report.samples)
        yield _Measured(_AVAILABLE_MEMORY, times, available)
        yield _Measured(_TOTAL_MEMORY, times, np.full(times.size, float(report.memory_bytes)))
        yield _Measured(_LOAD, times, load)
    for disk in (each for each in report.disks if each.samples):
        times, used_bytes, used_inodes = transpose_samples(disk.samples)
        labels = f"{{mountpoint={json.dumps(disk.mount)}}}"
        resources = (
            (_DISK_FREE, _DISK_SIZE, disk.size_bytes, used_bytes),
            (_INODES_FREE, _INODES, disk.inodes, used_inodes),
        )
        for free, total, size, used in resources:
            if size:
                yield _Measured(free, times, np.maximum(0.0, size - used), labels)
                yield _Measured(total, times, np.full(times.size, float(size)), labels)


def _series(service: ServiceName, measured: _Measured, window: Window) -> MetricSeries:
    metric, times, values, labels = measured
    is_inside = (times >= window.start.timestamp()) & (times <= window.end.timestamp())
    reach = float(np.median(np.diff(times))) if metric is _CPU and times.size >= MIN_SAMPLES else 0.0
    return MetricSeries(service, metric.name + labels, metric.unit, times[is_inside], values[is_inside], reach=reach)
