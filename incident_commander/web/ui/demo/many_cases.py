"""Summarises the outcomes of all stored cases, so that viewers do not generalise from a single case."""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median

from pydantic import ValidationError

from incident_commander.core.base import Value
from incident_commander.core.texts import wording as text
from incident_commander.demo.replay.case_results import (
    RESULTS_FILE,
    CaseEnding,
    CaseFigures,
    CaseResult,
    CaseResults,
    compute_case_figures,
)

from .assumptions import is_price, load_default_figures, resolve_figure_values, scale_figures_to_revenue
from .frames import Played
from .view import format_scenario_label

_WORDS: dict[CaseEnding, str] = {
    "fixed": "fixed automatically",
    "approved": "fixed after an approval",
    "handed_over": "handed to a person",
    "passed": "ended without an action",
    "no_alarm": "raised no alert",
    "harm": "got a wrong fix",
}
_ALSO_WHEN_ZERO = ("fixed", "handed_over", "harm")


class CaseLine(Value):
    """One case, with a description of its outcome."""

    case: str
    ending: str


class ScenarioCases(Value):
    scenario: str
    label: str
    summary: str
    cases: tuple[CaseLine, ...]


class ManyCases(Value):
    """The results of all stored cases. If `scenarios` is empty, `summary` tells the viewer what to do."""

    summary: str = ""
    count: int = 0
    date: str = ""
    command: str = ""
    scenarios: tuple[ScenarioCases, ...] = ()


def summarise_stored_cases(path: Path = RESULTS_FILE) -> ManyCases:
    """Read the stored results and count the outcomes."""
    results = _read(path)
    if results is None:
        return ManyCases(
            summary=f"{path.name} cannot be read. To write it, run: incident-commander bench scenarios --save"
        )
    names = sorted({case.scenario for case in results.cases})
    return ManyCases(
        summary=_summary(results.cases),
        count=len(results.cases),
        date=f"{results.computed_at:%Y-%m-%d}",
        command=results.command,
        scenarios=tuple(_scenario(name, [case for case in results.cases if case.scenario == name]) for name in names),
    )


def compare_with_stored_cases(played: Played, chosen: Mapping[str, float], path: Path = RESULTS_FILE) -> str:
    """Say how a run compares with the other stored cases, at the viewer's revenue and prices.

    The result is empty if the stored results cannot be read or have no figures.
    """
    results, recording = _read(path), played.recording
    shown = (recording.run.scenario, recording.run.seed)
    cases = results.cases if results else ()
    others = [case.figures for case in cases if case.figures and (case.scenario, case.seed) != shown]
    if not others:
        return ""
    defaults, saved = load_default_figures(), played.saved_usd_at(played.seconds)
    savings = [
        each.saved_usd(
            resolve_figure_values(scale_figures_to_revenue(defaults, chosen, each.requests_per_hour), chosen)
        )
        for each in others
    ]
    saved_more = sum(round(each) > round(saved) for each in savings)
    rank = (
        f"Of {text.format_count(len(others), 'other simulated case')}, {saved_more or 'none'} saved more than this one"
    )
    medians = f"The median saving is {text.format_whole_usd(median(savings))}"
    figures = compute_case_figures(recording.courses, recording.answer)
    times = [_recovery_seconds(each) for each in others if each.has_fault]
    if figures.has_fault:
        rank += f" and {sum(each < _recovery_seconds(figures) for each in times) or 'none'} recovered sooner"
    if times and math.isfinite(median(times)):
        medians += f", and the median time to recover is {text.format_duration(median(times))}"
    has_own_times = any(each.shipped is not None and not is_price(each.name) for each in recording.assumptions)
    caveat = "The other cases use the engineer's default times." if has_own_times else ""
    return text.join_sentences(f"{rank}.", f"{medians}.", caveat)


def _recovery_seconds(case: CaseFigures) -> float:
    """Return the time to recover from a fault. A case in which the shop did not recover counts as the slowest."""
    return math.inf if case.recovery_seconds is None else case.recovery_seconds


def _read(path: Path) -> CaseResults | None:
    try:
        return CaseResults.model_validate_json(path.read_bytes())
    except OSError, ValidationError:
        return None


def _scenario(name: str, cases: Sequence[CaseResult]) -> ScenarioCases:
    lines = tuple(CaseLine(case=str(case.seed), ending=_WORDS[case.ending]) for case in cases)
    return ScenarioCases(scenario=name, label=format_scenario_label(name), summary=_summary(cases), cases=lines)


def _summary(cases: Sequence[CaseResult]) -> str:
    counts = Counter(case.ending for case in cases)
    parts = (f"{counts[end]} {words}" for end, words in _WORDS.items() if counts[end] or end in _ALSO_WHEN_ZERO)
    return f"Of {text.format_count(len(cases), 'case')}: {', '.join(parts)}"
