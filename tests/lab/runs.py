"""Starts, records and stops copies of a system. Each copy has a folder, and a private host of its own."""

import dataclasses
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from . import recorder
from .containers import remove_cgroups
from .description import System
from .host import Host
from .installation import install
from .isolation import PROJECT, continue_below_init, furnish, in_new_host

FOLDER = Path(tempfile.gettempdir()) / "lab"
LIVE = "live"
"""The name of the copy that `up` starts."""
WARM_UP_SECONDS = 20
_TRIAL_BASELINE_MINUTES = 1.5
_SECONDS_BETWEEN_STARTS = 15


def folder_of(system: System, copy: str, trial: bool = False) -> Path:
    return FOLDER / system.name / ("trials" if trial else "runs") / copy


def cure_folder(system: System, fault: str, is_first_contact: bool = False) -> Path:
    return FOLDER / system.name / ("first-cures" if is_first_contact else "cures") / fault


def up(system: System) -> None:
    """Start a copy that runs until `down`, and return when it is ready."""
    install(system)
    down(system)
    folder = folder_of(system, LIVE)
    process = _launch(folder, in_new_host("inside", system.name, LIVE), is_detached=True)
    while not (folder / "ready").exists():
        if process.poll() is not None:
            raise SystemExit((folder / "output.txt").read_text())
        time.sleep(0.3)


def running_id(system: System) -> int | None:
    """Return the id of the process that holds the copy of `up`, or None if it does not run."""
    try:
        pid = int((folder_of(system, LIVE) / "pid").read_text())
        return pid if f"inside\0{system.name}\0{LIVE}" in Path(f"/proc/{pid}/cmdline").read_text() else None
    except OSError:
        return None


def down(system: System) -> None:
    """End the copy of `up`, with all its processes."""
    if pid := running_id(system):
        os.kill(pid, signal.SIGKILL)
        while running_id(system):
            time.sleep(0.1)
        remove_cgroups(folder_of(system, LIVE))


def record(system: System, scenarios: list[str], at_once: int, trial: bool, baseline_minutes: float | None) -> bool:
    """Record each scenario on a new copy, print its alerts, and return whether all of them ran to their end."""
    install(system)
    options = ["--trial"] * trial + (["--baseline-minutes", str(baseline_minutes)] if baseline_minutes else [])

    def one(name: str) -> bool:
        folder = folder_of(system, name, trial)
        succeeded = run_to_end(folder, "inside", system.name, name, *options)
        report = _alerts(folder) if succeeded else (folder / "output.txt").read_text()[-3000:]
        print(f"{name}: {folder}\n{report}", flush=True)
        return succeeded

    return all(staggered(one, scenarios, at_once))


def staggered[T](run: Callable[[str], T], names: list[str], at_once: int) -> list[T]:
    """Call a function for each name, several at a time. The first calls start apart, because booting is costly."""
    with ThreadPoolExecutor(at_once) as pool:
        results = []
        for name in names:
            results.append(pool.submit(run, name))
            time.sleep(_SECONDS_BETWEEN_STARTS if len(results) < min(at_once, len(names)) else 0)
    return [result.result() for result in results]


def run_to_end(folder: Path, *arguments: object) -> bool:
    """Run `scripts/lab ARGUMENTS` in a new private host, which ends with this process. Return whether it succeeded."""
    succeeded = _launch(folder, ["setpriv", "--pdeathsig", "KILL", *in_new_host(*arguments)]).wait() == 0
    remove_cgroups(folder)
    for part in ("files", "work"):
        shutil.rmtree(folder / part, ignore_errors=True)
    return succeeded


def inside(system: System, copy: str, trial: bool, baseline_minutes: float | None) -> None:
    """Run as the first process of a private host: boot the system, then record a scenario or wait."""
    folder, host = folder_of(system, copy, trial), Host(system)
    furnish(system, folder)
    continue_below_init()
    with recorder.listening() as received:
        host.boot(WARM_UP_SECONDS if copy != LIVE else 0)
        (folder / "ready").touch()
        while copy == LIVE:
            os.wait()
        scenario = system.all_scenarios()[copy]
        if trial or baseline_minutes:
            scenario = dataclasses.replace(scenario, baseline_minutes=baseline_minutes or _TRIAL_BASELINE_MINUTES)
        recorder.record(host, scenario, received, folder)


def _launch(folder: Path, command: list[str], is_detached: bool = False) -> subprocess.Popen:
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    with (folder / "output.txt").open("w") as output:
        process = subprocess.Popen(
            command, cwd=PROJECT, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=is_detached
        )
    (folder / "pid").write_text(str(process.pid))
    return process


def _alerts(folder: Path) -> str:
    """Describe when each alert of a recording first fired, counted from the first fault."""
    recording = json.loads((folder / "recording.json").read_text())
    zero = min((fault["on"] for fault in recording["faults"]), default=recording["start"])
    first: dict[str, float] = {}
    for request in recording["requests"]:
        for alert in request["body"].get("alerts", ()):
            labels = alert["labels"]
            first.setdefault(
                f"{labels['alertname']} {labels.get('job', '')} {labels.get('instance', '')}", request["at"]
            )
    return "\n".join(f"  {at - zero:+5.0f} s  {alert}" for alert, at in first.items()) or "  No alert fired."
