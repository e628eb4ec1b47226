"""Compares the score of a set of incidents with its floors in `floors.toml`, and stores new floors."""

import fcntl
import os
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

FILE = Path(__file__).with_name("floors.toml")
HOW_TO_STORE = "To store the current scores, run: RECORD_ANSWERS=1 scripts/test accuracy"
HEADER = f"""\
# The accuracy suite fails if a count of mistakes rises above its value here, or if any other value falls below it.
# The mistakes are confident_and_wrong, useless_actions, harmful_actions, decoys_blamed, faults_merged,
# harmless_changes_undone, stopped_curing, services_per_program, incidents_per_fault and most_calls.
# {HOW_TO_STORE}"""


@dataclass(frozen=True)
class Measure:
    """One number of a score.

    Attributes:
        counts_mistakes: Whether a lower value is better.
        failing: The scenarios that keep the value from being perfect.
    """

    value: float
    counts_mistakes: bool = False
    failing: tuple[str, ...] = ()

    def is_worse_than(self, floor: float) -> bool:
        return self.value > floor if self.counts_mistakes else self.value < floor


Score = Mapping[str, Measure]


def successes(outcomes: Mapping[str, object]) -> Measure:
    """Count the scenarios whose outcome is true. More are better."""
    missed = tuple(name for name, outcome in outcomes.items() if not outcome)
    return Measure(len(outcomes) - len(missed), failing=missed)


def mistakes(outcomes: Mapping[str, object]) -> Measure:
    """Count the scenarios whose outcome is true. Fewer are better."""
    mistaken = tuple(name for name, outcome in outcomes.items() if outcome)
    return Measure(len(mistaken), counts_mistakes=True, failing=mistaken)


def stored_floors(file: Path = FILE) -> dict[str, dict[str, float]]:
    """Return the floors of each set, by the name of the measure."""
    with file.open("rb") as opened:
        fcntl.flock(opened, fcntl.LOCK_SH)
        return tomllib.load(opened)


def assert_meets_floors(name: str, score: Score, file: Path = FILE) -> None:
    """Fail if a measure is worse than its floor, or has none. With RECORD_ANSWERS, store the score instead."""
    if os.environ.get("RECORD_ANSWERS"):
        _store(name, score, file)
        return
    floors = stored_floors(file).get(name)
    problems = [f"{name} has no stored score."] if floors is None else _problems(name, score, floors)
    if problems:
        raise AssertionError("\n".join((*problems, HOW_TO_STORE)))


def _problems(name: str, score: Score, floors: Mapping[str, float]) -> list[str]:
    problems = [f"{name}: {title} is no longer measured." for title in floors if title not in score]
    for title, measure in score.items():
        if title not in floors:
            problems.append(f"{name}: {title} has no stored value.")
        elif measure.is_worse_than(floors[title]):
            direction = "rose" if measure.counts_mistakes else "fell"
            scenarios = f" Failing now: {', '.join(measure.failing)}." if measure.failing else ""
            problems.append(f"{name}: {title} {direction} from {floors[title]} to {measure.value}.{scenarios}")
    return problems


def _store(name: str, score: Score, file: Path) -> None:
    """Replace the table of one set. The file is locked, because several test workers may write at the same time."""
    with file.open("r+") as opened:
        fcntl.flock(opened, fcntl.LOCK_EX)
        text, heading = opened.read(), f'["{name}"]'
        floors = tomllib.loads(text).get(name, {})
        table = "\n".join((heading, *(_line(title, measure, floors.get(title)) for title, measure in score.items())))
        blocks = text.strip().split("\n\n")
        others = [block for block in blocks if block.startswith("[") and not block.startswith(heading)]
        opened.seek(0)
        opened.write("\n\n".join((HEADER, *sorted((*others, table)))) + "\n")
        opened.truncate()


def _line(title: str, measure: Measure, floor: float | None) -> str:
    if floor is not None and measure.is_worse_than(floor):
        return f"{title} = {measure.value}  # WORSE: it was {floor}"
    return f"{title} = {measure.value}"
