"""Counts the marks of a labelled set, and prints them beside its targets, if it has any."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import get_args

from incident_commander.core.telemetry import Topology
from incident_commander.telemetry.case_folder import read_case
from tests.lab.recording import Json

from .labels import Kind, LabelledCase
from .marks import effect_of, mark_labelled_model, mark_labelled_rules

_ANSWERERS = ("rules", "model")
_ROWS = (
    ("Right component and reason, or rightly nothing wrong", "{right} of {cases}", {"hard": "24 of 30"}),
    ("Wrong with high confidence", "{confident_wrong}", {"hard": "at most 1"}),
    ("Both of two faults found", "{both_found} of {with_two_faults}", {"hard": "4 of 6"}),
    ("A cure proposed, where a listed action is one", "{listed_cures_proposed} of {with_listed_cure}", {"hard": "75%"}),
    ("A cure proposed, where one is labelled", "{cures_proposed} of {with_cure}", {}),
    ("Harmful proposals", "{harmful}", {"hard": "0"}),
    ("Useless proposals", "{useless}", {}),
)
"""Each row's label, the template of its cells, and its target in each set that has one."""


def score_labelled(folder: Path, cases: Mapping[str, LabelledCase]) -> Json:
    """Return the marks and totals of the cases that have an answer, and the names of those that have none."""
    marked = {}
    for name, case in cases.items():
        file = folder / f"{name}.json"
        if file.exists() and file.stat().st_size:
            topology = read_case(folder / name).observations.topology
            marked[name] = mark_case(json.loads(file.read_text()), case, topology)
    return summarise(marked) | {"missing": [name for name in cases if name not in marked]}


def mark_case(report: Json, case: LabelledCase, topology: Topology) -> Json:
    """Return both marks of a case, and the facts that decide which totals it counts in."""
    model = report.get("model")
    listed = model.get("possible_fixes", ()) if model else ()
    return {
        "kind": case.kind,
        "has_cure": any(fault.cures for fault in case.faults),
        "has_listed_cure": any(effect_of(action, case, topology) == "cure" for action in listed),
        "rules": asdict(mark_labelled_rules(report, case, topology)),
        "model": asdict(mark_labelled_model(model, case, topology)) if model else None,
    }


def summarise(marked: Mapping[str, Json]) -> Json:
    """Return the marked cases with their totals, overall and for each kind."""

    def totals(cases: Sequence[Json]) -> Json:
        return {who: _totals([each | each[who] for each in cases if each[who]]) for who in _ANSWERERS}

    by_kind = {kind: [each for each in marked.values() if each["kind"] == kind] for kind in get_args(Kind)}
    kinds = {kind: totals(cases) for kind, cases in by_kind.items() if cases}
    return {"cases": marked, **totals(list(marked.values())), "kinds": kinds}


def labelled_score_text(set_name: str, scored: Json) -> str:
    """Return a line for each case, the table of totals, and the totals of each kind. It names no fault."""
    lines = [f"{set_name:6} {'kind':18} {'rules':50} model"]
    for name, each in scored["cases"].items():
        lines.append(f"{name:6} {each['kind']:18} {_mark_text(each['rules']):50} {_mark_text(each['model'])}")
    has_targets = any(set_name in targets for _, _, targets in _ROWS)
    lines += ["", _row("Model-labelled", *_ANSWERERS, "target" if has_targets else "")]
    lines += [_row(label, *_cells(cell, scored), targets.get(set_name, "")) for label, cell, targets in _ROWS]
    for kind, totals in scored["kinds"].items():
        lines += ["", f"Kind: {kind}"]
        lines += [_row(f"  {label}", *_cells(cell, totals)) for label, cell, _ in _ROWS if _applies(cell, totals)]
    if scored["missing"]:
        lines += ["", f"Not scored, because there is no answer: {', '.join(scored['missing'])}"]
    return "\n".join(lines)


def _totals(marks: Sequence[Json]) -> dict[str, int]:
    wrong = [each for each in marks if each["result"] in ("wrong reason", "wrong component")]
    cured = [each for each in marks if each["proposal"] == "cure"]
    return {
        "cases": len(marks),
        "right": sum(each["result"] == "right" for each in marks),
        "confident_wrong": sum(each["is_confident"] for each in wrong),
        "with_two_faults": sum(each["kind"] == "two faults" for each in marks),
        "both_found": sum(each["has_both_faults"] for each in marks),
        "with_listed_cure": sum(each["has_listed_cure"] for each in marks),
        "listed_cures_proposed": sum(each["has_listed_cure"] for each in cured),
        "with_cure": sum(each["has_cure"] for each in marks),
        "cures_proposed": len(cured),
        "harmful": sum(each["proposal"] == "harmful" for each in marks),
        "useless": sum(each["proposal"] == "useless" for each in marks),
    }


def _cells(cell: str, totals: Json) -> list[str]:
    return [cell.format(**totals[who]) if totals[who]["cases"] else "-" for who in _ANSWERERS]


def _applies(cell: str, totals: Json) -> bool:
    """Return whether any of the cases counts in a row."""
    return not cell.format(**totals["rules"]).endswith(" of 0")


def _row(label: str, rules: str, model: str, target: str = "") -> str:
    return f"{label:56} {rules:10} {model:10} {target}".rstrip()


def _mark_text(mark: Json | None) -> str:
    if mark is None:
        return "-"
    confidence = "high confidence" if mark["is_confident"] else ""
    both = "both faults" if mark["has_both_faults"] else ""
    return ", ".join(filter(None, (mark["result"], confidence, both, mark["proposal"])))
