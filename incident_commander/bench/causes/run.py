"""Diagnoses each labelled case, chooses the weights, and scores the diagnoses."""

import pickle
import tempfile
import time
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import IO, TYPE_CHECKING, Literal

from incident_commander.diagnosis.learning.fitting import TrainingExample, fit_weights
from incident_commander.diagnosis.weights import Weights, load_default_weights, load_prior_weights, write_weights
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry

from ..input_files import BadData
from .ablation import measure_rule_effects
from .labelled import LabelledCase, LabelledSet
from .report import CausesReport, WeightsUsed, build_causes_report
from .scores import CaseLabel, CaseScore, score_diagnosis
from .with_model import ModelCase, build_model_comparison, score_model_answer, select_cases_round_robin

if TYPE_CHECKING:
    from incident_commander.server.model_trial.trial import ModelTrial

Mode = Literal["held_out", "shipped", "fitted"]


@dataclass(frozen=True, slots=True)
class _Case:
    """The part of a case that stays in memory.

    Attributes:
        shipped_score: The score of the diagnosis with the default weights.
        position: The offset of the rest of the case in the temporary file.
    """

    example: TrainingExample
    shipped_score: CaseScore
    position: int


def run_causes(
    sets: Iterable[LabelledSet],
    mode: Mode = "held_out",
    *,
    with_ablation: bool = False,
    trial: ModelTrial | None = None,
    max_asked: int | None = None,
) -> CausesReport:
    """Diagnose every case of the sets, and compare the answers with the labels.

    Args:
        mode: With `held_out`, each set is scored with weights that are fitted on the other sets. With `fitted`, the
            weights are fitted on all sets and written to diagnosis/evidence.toml.
        trial: If given, up to `max_asked` cases are also sent to this trial's model, and its answers are compared with
            the answers without a model.

    Raises:
        BadData: there are no cases, a case cannot be read, or the weights cannot be written.
    """
    # The telemetry of each case waits in a file until the weights are known.
    with tempfile.TemporaryFile(prefix="incident-commander-causes-") as waiting:
        cases = [_first_pass(case, waiting) for each in sets for case in each.cases()]
        if not cases:
            raise BadData("The sets hold no incident. Give another folder with --data, or more seeds with --seeds.")
        examples = [(case.shipped_score.set, case.example) for case in cases]
        used, weights = _weights_by_set(examples, mode)
        scores = [case.shipped_score for case in cases]
        if used in ("held_out", "fitted"):
            scores = [_score(case, waiting, weights[case.shipped_score.set]) for case in cases]
        asked = _ask_model(trial, max_asked, cases, scores, waiting, weights) if trial else []
    ablation = measure_rule_effects(examples, weights) if with_ablation else ()
    compared = build_model_comparison(scores, asked, trial.provenance) if trial else None
    return build_causes_report(scores, used, ablation).model_copy(update={"model": compared})


def fit_weights_on_sets(examples: Sequence[tuple[str, TrainingExample]]) -> Weights:
    """Fit the weights on (set, example) pairs. Every set has the same influence, whatever its size."""
    sizes = Counter(name for name, _ in examples)
    weighted = [replace(each, weight=len(examples) / len(sizes) / sizes[name]) for name, each in examples]
    return fit_weights(weighted, load_prior_weights())


def _first_pass(case: LabelledCase, waiting: IO[bytes]) -> _Case:
    """Diagnose a case with the default weights, which also gives the evidence that other weights are fitted on."""
    begun = time.process_time()
    findings = diagnose_from_telemetry(case.observations, case.alerting, case.impact)
    shipped_score = score_diagnosis(CaseLabel.of(case), findings.diagnosis, time.process_time() - begun)
    position = waiting.tell()
    pickle.dump(case, waiting, pickle.HIGHEST_PROTOCOL)
    return _Case(
        TrainingExample(findings.rows, case.service, case.kinds, also_right=case.also_right), shipped_score, position
    )


def _load(case: _Case, waiting: IO[bytes]) -> LabelledCase:
    waiting.seek(case.position)
    labelled: LabelledCase = pickle.load(waiting)
    return labelled


def _score(case: _Case, waiting: IO[bytes], weights: Weights) -> CaseScore:
    labelled = _load(case, waiting)
    begun = time.process_time()
    diagnosis = diagnose_from_telemetry(
        labelled.observations, labelled.alerting, labelled.impact, weights=weights
    ).diagnosis
    return score_diagnosis(CaseLabel.of(labelled), diagnosis, time.process_time() - begun)


def _ask_model(
    trial: ModelTrial,
    max_asked: int | None,
    cases: Sequence[_Case],
    scores: Sequence[CaseScore],
    waiting: IO[bytes],
    weights: Mapping[str, Weights],
) -> list[ModelCase]:
    """Have the model investigate the chosen cases, and score its answers."""
    chosen = select_cases_round_robin(
        [(at, each.set) for at, each in enumerate(scores) if trial.asks_about(each.verdict)], max_asked
    )
    asked = []
    for number, at in enumerate(chosen, 1):
        labelled = _load(cases[at], waiting)
        label = CaseLabel.of(labelled)
        trial.report(f"Case {number} of {len(chosen)}: {label.set}/{label.name}")
        found = diagnose_from_telemetry(
            labelled.observations, labelled.alerting, labelled.impact, weights=weights[label.set]
        ).diagnosis
        case = trial.case(labelled.observations, labelled.alerting, labelled.impact)
        asked.append(score_model_answer(label, scores[at], trial.consult(case, found), trial.provenance))
    return asked


def _weights_by_set(
    examples: Sequence[tuple[str, TrainingExample]], mode: Mode
) -> tuple[WeightsUsed, Mapping[str, Weights]]:
    names = list(dict.fromkeys(name for name, _ in examples))
    if mode == "held_out" and len(names) > 1:
        return mode, {name: fit_weights_on_sets([(of, each) for of, each in examples if of != name]) for name in names}
    if mode == "fitted":
        try:
            write_weights(fit_weights_on_sets(examples))
        except OSError as error:
            raise BadData(f"{error.filename} cannot be written: {error.strerror}. Use --fit in a checkout.") from error
    return "single_set" if mode == "held_out" else mode, dict.fromkeys(names, load_default_weights())
