"""`bench rootcause`: finds the commit, if any, that caused each incident in a RootCauseBench data set.

The diagnosis reads only a case's `data` folder, and the scorer reads the ground truth afterwards. An answer is right if
it is the commit that the authors labelled, or `none` if they labelled no commit. A decoy is a commit that was added to
mislead the diagnosis.
"""

from dataclasses import dataclass
from pathlib import Path
from statistics import fmean

from pydantic import BaseModel, JsonValue, TypeAdapter

from incident_commander.telemetry.case_folder import CaseFolderError
from incident_commander.web.views.terminal.case_report import NO_COMMIT, CaseReport, diagnose_folder

from ..figures import format_text_table
from ..input_files import BadData, read_json

_TRUTH = "ground_truth.json"
_MIN_SHA_LENGTH = 7
_PUBLISHED = (
    ("best script without a language model", "7 of 24", "17 of 24"),
    ("always `none`", "7 of 24", "0 of 24"),
    ("language models", "29-100 %", ""),
)


class _Truth(BaseModel):
    root_cause_commit: str
    first_failing_service: str
    blast_radius: tuple[str, ...] = ()
    remediation: str
    decoy_deploy_commits: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class RootCauseCaseResult:
    """The result for one case: the answer, and whether it was right."""

    name: str
    commit: str
    commit_right: bool
    decoy_hit: bool
    first_failing: str
    first_failing_right: bool
    remediation: str
    remediation_right: bool
    blast_radius_f1: float
    probability: float
    seconds: float


@dataclass(frozen=True, slots=True)
class RootCauseResult:
    """The result of one run."""

    cases: tuple[RootCauseCaseResult, ...]

    def as_json(self) -> dict[str, JsonValue]:
        """Return the result as one JSON object. Each count is out of `cases`."""
        return {
            "cases": len(self.cases),
            "commit_correct": sum(case.commit_right for case in self.cases),
            "first_failing_service_correct": sum(case.first_failing_right for case in self.cases),
            "remediation_correct": sum(case.remediation_right for case in self.cases),
            "blast_radius_f1": round(fmean(case.blast_radius_f1 for case in self.cases), 4),
            "decoys_hit": sum(case.decoy_hit for case in self.cases),
            "seconds": round(sum(case.seconds for case in self.cases), 3),
            "per_case": {
                case.name: {
                    "commit": case.commit,
                    "commit_correct": case.commit_right,
                    "decoy_hit": case.decoy_hit,
                    "first_failing_service": case.first_failing,
                    "first_failing_service_correct": case.first_failing_right,
                    "remediation": case.remediation,
                    "remediation_correct": case.remediation_right,
                    "blast_radius_f1": round(case.blast_radius_f1, 4),
                    "probability": round(case.probability, 4),
                    "seconds": case.seconds,
                }
                for case in self.cases
            },
        }


def run_rootcause(data: Path) -> RootCauseResult:
    """Diagnose every case of a folder and score the answers.

    Raises:
        BadData: the folder has no cases, or a case cannot be read.
    """
    return RootCauseResult(tuple(map(_run, _cases(data))))


def format_rootcause_result(result: RootCauseResult) -> str:
    """Format the result as text: one line per case, the totals, and published results."""
    rows = [
        (
            case.name,
            f"{_mark(case.commit_right)} {case.commit[:10]}" + (" (decoy)" if case.decoy_hit else ""),
            f"{_mark(case.first_failing_right)} {case.first_failing}",
            f"{_mark(case.remediation_right)} {case.remediation}",
            f"{case.blast_radius_f1:.2f}",
            f"{case.probability:.2f}",
            f"{case.seconds:.2f} s",
        )
        for case in result.cases
    ]
    count = len(result.cases)
    sums = (
        "all",
        f"{sum(case.commit_right for case in result.cases)} of {count}",
        f"{sum(case.first_failing_right for case in result.cases)} of {count}",
        f"{sum(case.remediation_right for case in result.cases)} of {count}",
        f"{fmean(case.blast_radius_f1 for case in result.cases):.2f}",
        "",
        f"{sum(case.seconds for case in result.cases):.2f} s",
    )
    head = ("case", "commit", "first failing", "remediation", "blast radius F1", "probability", "time")
    hit = sum(case.decoy_hit for case in result.cases)
    published = format_text_table(("published (24 cases)", "commits right", "decoys hit"), _PUBLISHED)
    return f"{format_text_table(head, [*rows, sums])}\n\nDecoys hit: {hit} of {count}.\n\n{published}"


def _cases(data: Path) -> tuple[Path, ...]:
    root = data / "cases" if (data / "cases").is_dir() else data
    if not root.is_dir():
        raise BadData(f"{data} is not a folder; give the one that contains cases/<name>/{{data/,{_TRUTH}}}")
    found = tuple(sorted(path for path in root.iterdir() if (path / _TRUTH).is_file()))
    if not found:
        raise BadData(f"no case in {root}: each is a folder with data/ and {_TRUTH} in it")
    return found


def _run(folder: Path) -> RootCauseCaseResult:
    try:
        report = diagnose_folder(folder / "data").report()
    except CaseFolderError as error:
        raise BadData(f"{folder / 'data'}: {error}") from error
    return _score_case(folder.name, report, read_json(folder / _TRUTH, TypeAdapter(_Truth)))


def _score_case(name: str, report: CaseReport, truth: _Truth) -> RootCauseCaseResult:
    lead = report.hypotheses[0] if report.hypotheses else None
    commit = lead.commit if lead is not None else NO_COMMIT
    return RootCauseCaseResult(
        name=name,
        commit=commit,
        commit_right=_same(commit, truth.root_cause_commit),
        decoy_hit=any(_same(commit, decoy) for decoy in truth.decoy_deploy_commits),
        first_failing=report.first_failing_service or "",
        first_failing_right=report.first_failing_service == truth.first_failing_service,
        remediation=report.remediation or "",
        remediation_right=report.remediation == truth.remediation,
        blast_radius_f1=f1(frozenset(report.blast_radius), frozenset(truth.blast_radius)),
        probability=lead.probability if lead is not None else 0.0,
        seconds=report.seconds,
    )


def f1(named: frozenset[str], right: frozenset[str]) -> float:
    """Return the harmonic mean of the precision and recall of `named`, or 1 if both sets are empty."""
    if not named and not right:
        return 1.0
    return 2.0 * len(named & right) / (len(named) + len(right))


def _same(commit: str, other: str) -> bool:
    """Return whether two hashes identify the same commit. Either may be abbreviated."""
    if commit == other:
        return True
    shorter, longer = sorted((commit, other), key=len)
    return len(shorter) >= _MIN_SHA_LENGTH and longer.startswith(shorter)


def _mark(right: bool) -> str:
    return "+" if right else "-"
