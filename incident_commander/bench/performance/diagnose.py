"""Measures the time and memory that `diagnose` needs for a small company, a large company and a large cluster."""

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

from pydantic import Field

from incident_commander.core.base import Value
from incident_commander.web.views.terminal.case_report import CaseReport

from ..figures import BenchmarkFigure, build_figure
from .large_case import write_large_case
from .large_cluster import FAULT, REPLICAS, write_large_cluster

SMALL, LARGE = 40, 1000
"""The numbers of services in the two cases that have performance limits."""
_SECONDS = {SMALL: 1.0, LARGE: 10.0}
_MEGABYTES = 4096.0
PODS, _CLUSTER_SECONDS, _CLUSTER_MEGABYTES = 5000, 5.0, 1e9 / 2**20
"""The number of pods in the cluster case, and its limits for time and for memory (1 GB)."""
_SEED = 7


class DiagnoseRun(Value):
    """The result of running the command on one case in a separate process.

    Attributes:
        pods: The number of pods, or 0 for a case with metrics.
        rows: The number of metric rows, or of cluster objects.
        seconds: The time to read and diagnose the case, as the command reports it.
        process_seconds: The time from the start of the process to its exit.
        cpu_seconds: The CPU time of all threads.
        peak_rss_mb: The peak memory use in MiB.
        right: Whether the top answer had the right service and commit. For a cluster, the kind of fault is checked
            instead of the commit.
    """

    services: int
    pods: int = 0
    rows: int
    megabytes: float
    seconds: float
    process_seconds: float
    cpu_seconds: float
    peak_rss_mb: float = Field(ge=0)
    right: bool


def run_diagnose(services: int) -> DiagnoseRun:
    """Generate a case with the given number of services, and diagnose it.

    Raises:
        subprocess.CalledProcessError: the command failed.
    """
    with tempfile.TemporaryDirectory(prefix="incident-commander-") as name:
        case = write_large_case(Path(name) / "case", services, _SEED)
        report, used = _run_and_measure_diagnose(case.folder)
        first = report.hypotheses[0] if report.hypotheses else None
        return DiagnoseRun(
            services=services,
            rows=case.rows,
            megabytes=(case.folder / "metrics.csv").stat().st_size / 1e6,
            right=first is not None and (first.service, first.commit) == (case.service, case.commit),
            **used,
        )


def run_cluster(pods: int) -> DiagnoseRun:
    """Generate a case with a cluster of the given number of pods, and diagnose it.

    Raises:
        subprocess.CalledProcessError: the command failed.
    """
    with tempfile.TemporaryDirectory(prefix="incident-commander-") as name:
        folder = Path(name) / "case"
        objects = write_large_cluster(folder, pods)
        report, used = _run_and_measure_diagnose(folder)
        return DiagnoseRun(
            services=pods // REPLICAS,
            pods=pods,
            rows=objects,
            megabytes=(folder / "kubernetes.json").stat().st_size / 1e6,
            right=[(each.service, each.fault) for each in report.hypotheses[:1]] == [FAULT],
            **used,
        )


def build_diagnose_figures(runs: Sequence[DiagnoseRun]) -> tuple[BenchmarkFigure, ...]:
    """Return the figures of the runs with their limits."""
    figures = []
    for run in runs:
        if run.pods:
            size, things = f"{run.pods:,} pods", "objects"
            seconds, megabytes = (_CLUSTER_SECONDS, _CLUSTER_MEGABYTES) if run.pods == PODS else (None, None)
        else:
            size, things = f"{run.services:,} services", "rows"
            seconds, megabytes = _SECONDS.get(run.services), _MEGABYTES
        what = f"{run.rows:,} {things}, {run.megabytes:,.0f} MB; {'right' if run.right else 'WRONG'} answer"
        figures += [
            build_figure(f"{size}: read and diagnosed", "value", [run.seconds], "s", seconds, what),
            build_figure(
                f"{size}: with start-up", "value", [run.process_seconds], "s", detail=f"{run.cpu_seconds:.1f} CPU s"
            ),
            build_figure(f"{size}: peak memory", "value", [run.peak_rss_mb], "MiB", megabytes),
        ]
    return tuple(figures)


def _run_and_measure_diagnose(folder: Path) -> tuple[CaseReport, dict[str, float]]:
    """Run `diagnose`, and return its report and its resource use as fields of `DiagnoseRun`."""
    answer = folder.with_name("answer.json")
    command = [sys.executable, "-m", "incident_commander", "diagnose", str(folder), "--json"]
    begun = time.perf_counter()
    with answer.open("wb") as out, subprocess.Popen(command, stdout=out) as process:
        # `wait4` returns the resources that this child alone used.
        _, status, used = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    process_seconds = time.perf_counter() - begun
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, command)
    report = CaseReport.model_validate_json(answer.read_bytes())
    return report, {
        "seconds": report.seconds,
        "process_seconds": process_seconds,
        "cpu_seconds": used.ru_utime + used.ru_stime,
        "peak_rss_mb": used.ru_maxrss / 1024.0,
    }
