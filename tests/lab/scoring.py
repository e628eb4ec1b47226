"""Replays and scores all recordings of a system, and keeps its first-contact score.

A system is diagnosed only once it has a first-contact score, so that nobody sees its results before they are stored.
"""

import asyncio
import gc
import json
import multiprocessing
import os
import subprocess
from collections.abc import Callable, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import asdict
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from . import archive, systems
from .clue_scores import score_clues
from .description import System
from .diagnosis_scores import score_diagnoses
from .discovery_scores import score_discovery
from .isolation import PROJECT
from .recording import Json
from .replay import Replayed, replay

FIRST_CONTACT = "first-contact.json"
SEEN_BEFORE = ("realshop", "othershop", "thirdshop")
"""The diagnosis was developed on these systems, so they have no first-contact score."""
_PRODUCT = ("incident_commander", "pyproject.toml")
_ALLOCATIONS_BETWEEN_COLLECTIONS = 100_000


class NotScored(Exception):
    """A system cannot be scored as asked. The message says what to do."""


def may_diagnose(system: System) -> bool:
    return system.name in SEEN_BEFORE or (system.folder / FIRST_CONTACT).exists()


def require_first_contact(system: System) -> None:
    """Raise NotScored unless the system may be diagnosed."""
    if not may_diagnose(system):
        raise NotScored(
            f"{system.name} has no first-contact score, so it is not diagnosed. When its recordings are final, run: "
            f"scripts/lab score {system.name} --first-contact"
        )


def score(system: System, raw: bool = False) -> Json:
    """Return a system's current totals and results, and its first-contact score if it has one."""
    require_first_contact(system)
    stored = system.folder / FIRST_CONTACT
    first = json.loads(stored.read_text()) if stored.exists() else None
    return {"system": system.name, **_scored(system, raw), "first_contact": first}


def score_first_contact(system: System) -> Json:
    """Score a system for the first time, store the result, and return what `score` would."""
    stored = system.folder / FIRST_CONTACT
    taken = first_contact_stamp(system, stored)
    result = _scored(system, raw=False)
    stored.write_text(json.dumps(taken | result, indent=2) + "\n")
    return {"system": system.name, **result, "first_contact": taken | result}


def first_contact_stamp(system: System, stored: Path | None = None) -> Json:
    """Return the commit and the date for a first-contact score. Raise NotScored if that file may not be written."""
    if system.name in SEEN_BEFORE:
        raise NotScored(f"The diagnosis was developed on {system.name}, so it cannot have a first-contact score.")
    if stored and stored.exists():
        raise NotScored(f"{system.name} already has a first-contact score, which is never replaced.")
    if changed := _git("status", "--porcelain", "--", *_PRODUCT):
        raise NotScored(f"A first-contact score belongs to a commit. Commit these changes first:\n{changed}")
    return {"commit": _git("rev-parse", "HEAD"), "date": datetime.now(UTC).date().isoformat()}


def discover(system: System, raw: bool = False, diagnose: bool = False) -> Json:
    """Return the totals and results of discovery and grouping.

    Args:
        diagnose: Whether the diagnosis runs, so that incidents with the same cause are merged. Without it, a system
            needs no first-contact score.
    """
    if diagnose:
        require_first_contact(system)
    results = _for_each(system, raw, partial(score_discovery, load=partial(archive.load, raw=raw)), diagnose)
    return {"system": system.name, "totals": discovery_totals(results), "scenarios": results}


def clues(system: System, raw: bool = False) -> Json:
    """Return the first clues of each fault for which the built-in checks find no cause."""
    require_first_contact(system)
    results = _for_each(system, raw, score_clues, diagnose=True)
    faults = [{"scenario": each["scenario"], **fault} for each in results for fault in each["faults"]]
    return {"system": system.name, "faults": faults}


def discovery_totals(results: Sequence[Json]) -> Json:
    """Add up the discovery scores of recordings. Merging two faults never lowers the incidents for each fault."""
    faulty = [each for each in results if each["faults"]]
    alerted = [each for each in faulty if each["incidents"]]
    several = [each for each in results if each["faults_merged"] is not None]
    incidents = sum(max(each["incidents"], each["faults"]) for each in alerted)
    return {
        "strangers": sorted({name for each in results for name in each["strangers"]}),
        **{key: _ratio(sum(each[key] for each in faulty), len(faulty)) for key in ("found", "observed", "false")},
        "services_per_program": _ratio(*(sum(each[key] for each in results) for key in ("services", "programs"))),
        "incidents_per_fault": _ratio(incidents, sum(each["faults"] for each in alerted)),
        "with_several_faults": len(several),
        "faults_merged": sum(each["faults_merged"] for each in several),
    }


def totals_of(results: Sequence[Json]) -> dict[str, int]:
    """Count scenarios. One with several faults counts once, and only if the statement holds for all of them."""
    faulty = [each for each in results if each["faults"]]
    once_right = [each for each in faulty if any(fault["lasts"] is not None for fault in each["faults"])]

    def holds(*keys: str) -> int:
        return sum(all(fault[key] for fault in each["faults"] for key in keys) for each in faulty)

    return {
        "scenarios": len(results),
        "confident_and_wrong": sum(map(is_confident_and_wrong, results)),
        "faulty": len(faulty),
        "component": holds("component"),
        "reason": holds("reason"),
        "confident_reason": holds("reason", "confident"),
        "first_component": holds("first_component"),
        "first_reason": holds("first_reason"),
        "once_right": len(once_right),
        "lasts": sum(all(fault["lasts"] is not False for fault in each["faults"]) for each in once_right),
        "healthy": len(results) - len(faulty),
        "left_alone": sum(each["reason"] for each in results if not each["faults"]),
        **{
            key: sum(bool(each[key]) for each in results)
            for key in ("confident_wrong", "curing", "useless", "harmful", "stopped_curing", "stopped_bad")
        },
        "confident_wrong_reason": sum(bool(r["confident_wrong_reason"]) and not r["confident_wrong"] for r in results),
        # The first-contact scores from before the harmless activities lack this list.
        "undoes_harmless": sum(bool(result.get("undoes_harmless")) for result in results),
    }


def is_confident_and_wrong(result: Json) -> bool:
    """Return whether a scenario had a confident answer with a wrong component, or with a wrong reason."""
    return bool(result["confident_wrong"] or result["confident_wrong_reason"])


def collect_garbage_rarely() -> None:
    """Keep the garbage collector from scanning the imported modules and a replay's log records again and again."""
    gc.freeze()
    gc.set_threshold(_ALLOCATIONS_BETWEEN_COLLECTIONS)


def _scored(system: System, raw: bool) -> Json:
    results = _for_each(system, raw, score_diagnoses, diagnose=True)
    return {"totals": totals_of(results), "scenarios": results}


def _for_each[T](system: System, raw: bool, judge: Callable[[System, Replayed], T], diagnose: bool) -> list[Json]:
    if not (names := archive.scenarios(system, raw)):
        remedy = "Record some first." if raw else f"Run `scripts/lab pack {system.name}`, or add --raw."
        raise NotScored(f"{system.name} has no {'finished runs' if raw else 'packed recordings'}. {remedy}")
    if len(names) == 1:
        return [_one(system, raw, judge, diagnose, names[0])]
    # Each process replays one recording at a time, because a replay replaces the clocks of its whole process.
    processes, spawn = min(len(names), os.cpu_count() or 1), multiprocessing.get_context("spawn")
    with ProcessPoolExecutor(processes, spawn, collect_garbage_rarely) as pool:
        return list(pool.map(partial(_one, system.name, raw, judge, diagnose), names))


def _one[T](system: System | str, raw: bool, judge: Callable[[System, Replayed], T], diagnose: bool, name: str) -> Json:
    """Score one recording. Another process receives the system's name, because its steps cannot be pickled."""
    system = systems.named(system) if isinstance(system, str) else system
    try:
        recording = archive.load(system, name, raw)
        return asdict(judge(system, asyncio.run(replay(system, recording, diagnose=diagnose, keep_cases=diagnose))))
    except Exception as error:
        error.add_note(f"This happened in the scenario {name} of {system.name}.")
        raise


def _ratio(part: float, whole: float) -> float | None:
    return part / whole if whole else None


def _git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=PROJECT, check=True, capture_output=True, text=True).stdout.strip()
