"""Diagnoses labelled sets and scores the answers."""

import time
from collections.abc import Sequence

from ...agents.diagnosis import diagnose
from .labelled import LabelledSet
from .report import CausesReport, report_of
from .scores import Label, score


def run_causes(sets: Sequence[LabelledSet]) -> CausesReport:
    """Diagnose every case of the sets with the shipped weights.

    Raises:
        BadData: a case cannot be read.
    """
    scores = []
    for case in (case for each in sets for case in each.cases()):
        begun = time.process_time()
        diagnosis = diagnose(case.observations, case.alerting, case.impact).diagnosis
        seconds = time.process_time() - begun
        scores.append(score(Label.of(case), diagnosis, seconds))
    return report_of(scores, "shipped")
