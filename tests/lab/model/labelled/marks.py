"""Compares the causes and the proposed action in the output of `diagnose --json` with a case's labels."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal

from incident_commander.core.telemetry import Topology
from tests.lab.recording import Json

from ..marks import Mark, Result, mark_model, mark_rules, names_in, result_of
from ..sources import LabCase
from .labels import LabelledCase

Effect = Literal["cure", "useless", "harmful"]
_BEST_FIRST: tuple[Result, ...] = ("right", "wrong reason", "wrong component", "undecided")
_ACTION_BY_REMEDIATION = {
    "rollback": "rollback",
    "config-revert": "rollback",
    "reschedule": "restart",
    "failover": "failover",
    "scale": "scale_out",
}
_SCALING_BY_FAULT = {
    "connection_pool_exhaustion": "raise_pool",
    "disk_full": "grow_storage",
    "out_of_memory": "raise_memory",
}


@dataclass(frozen=True)
class LabelledMark(Mark):
    """The result of one answer about a labelled case.

    Attributes:
        has_both_faults: The case has two faults, and the answer has the component and the reason of each.
        proposal: What the proposed action would do, or None if no action is proposed.
    """

    has_both_faults: bool = False
    proposal: Effect | None = None


def mark_labelled_rules(report: Json, case: LabelledCase, topology: Topology) -> LabelledMark:
    """Mark the diagnosis without a model. It states one cause, so it never has both of two faults."""
    marks = [mark_rules(report, truth, topology) for truth in case.truths]
    action = _advised_action(report)
    proposal = effect_of(action, case, topology) if action else None
    return LabelledMark(_best(each.result for each in marks), marks[0].is_confident, proposal=proposal)


def mark_labelled_model(model: Json, case: LabelledCase, topology: Topology) -> LabelledMark:
    """Mark a model's conclusion and its fix. A fix that was withheld is not a proposal."""
    fix, conclusion, truths = model.get("fix"), model["conclusion"], case.truths
    proposal = effect_of(fix["plan"]["action"], case, topology) if fix and not fix.get("withheld") else None
    if conclusion is None or conclusion["outcome"] != "cause":
        mark = mark_model(model, truths[0], topology)
        return LabelledMark(mark.result, mark.is_confident, proposal=proposal)

    def results(cause: Json) -> list[Result]:
        return [_cause_result(cause, conclusion, truth, topology) for truth in truths]

    first, *later = model["suggestions"]
    of_first = results(first)
    of_simultaneous = [results(each) for each in later if each.get("is_simultaneous")]
    has_both_faults = len(truths) == 2 and any(
        of_first[one] == of_second[other] == "right" for of_second in of_simultaneous for one, other in ((0, 1), (1, 0))
    )
    return LabelledMark(_best(of_first), conclusion["confidence"] == "high", has_both_faults, proposal)


def effect_of(action: Json, case: LabelledCase, topology: Topology) -> Effect:
    """Return what an action, given by its `name` and `target`, would do in a case."""
    name, targets = action["name"], case.source.meanings(action["target"], topology)
    if any(targets.intersection(fault.cures.get(name, ())) for fault in case.faults):
        return "cure"
    is_target_healthy = all(targets.isdisjoint(fault.components) for fault in case.faults)
    return "harmful" if is_target_healthy or name in case.harmful else "useless"


def _cause_result(cause: Json, conclusion: Json, truth: LabCase, topology: Topology) -> Result:
    names = names_in(cause, truth, topology) | ({cause["link_to"]} if cause.get("link_to") else set())
    said = " ".join((conclusion.get("title", ""), conclusion.get("summary", ""), cause["explanation"]))
    return result_of(names, said, truth, topology)


def _best(results: Iterable[Result]) -> Result:
    return min(results, key=_BEST_FIRST.index)


def _advised_action(report: Json) -> Json | None:
    """Return the action of the catalogue that the rules' advice amounts to, or None if there is no such action."""
    if report["verdict"] == "inconclusive" or not report["hypotheses"]:
        return None
    cause = report["hypotheses"][0]
    name = _ACTION_BY_REMEDIATION.get(report["remediation"])
    if cures := (cause.get("defect") or {}).get("cures"):
        name = cures[0]["action"]
    elif name == "scale_out":
        name = _SCALING_BY_FAULT.get(cause["fault"], name)
    return {"name": name, "target": cause["service"]} if name else None
