"""Summarises the outcomes of all stored cases, so that viewers do not generalise from a single case."""

from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from pydantic import ValidationError

from ...domain.base import Value
from ...domain.texts import wording as text
from ...replay.case_results import RESULTS_FILE, CaseEnding, CaseResult, CaseResults
from .view import label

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


def many_cases(path: Path = RESULTS_FILE) -> ManyCases:
    """Read the stored results and count the outcomes."""
    try:
        results = CaseResults.model_validate_json(path.read_bytes())
    except (OSError, ValidationError):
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


def _scenario(name: str, cases: Sequence[CaseResult]) -> ScenarioCases:
    lines = tuple(CaseLine(case=str(case.seed), ending=_WORDS[case.ending]) for case in cases)
    return ScenarioCases(scenario=name, label=label(name), summary=_summary(cases), cases=lines)


def _summary(cases: Sequence[CaseResult]) -> str:
    counts = Counter(case.ending for case in cases)
    parts = (f"{counts[end]} {words}" for end, words in _WORDS.items() if counts[end] or end in _ALSO_WHEN_ZERO)
    return f"Of {text.counted(len(cases), 'case')}: {', '.join(parts)}"
