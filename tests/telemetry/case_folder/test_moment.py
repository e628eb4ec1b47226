"""A recording is diagnosed at one moment, as a live incident is."""

import numpy as np

from incident_commander.telemetry.case_folder.moment import clearest
from tests.diagnosis.root_cause.test_ranking import N, at, observe
from tests.diagnosis.series import level, series


def failing(until):
    values = level(40, N, 1)
    values[300:until] = np.linspace(900, 950, until - 300)
    return observe([series("orders", "latency_p99_ms", "ms", values)])


def test_a_problem_that_lasts_is_seen_at_the_end_of_the_recording():
    seen = failing(N)
    assert clearest(seen, at(305)) is seen


def test_a_problem_that_ended_is_seen_five_minutes_after_its_alert():
    cut = clearest(failing(340), at(305))
    assert cut.metrics[0].timestamps[-1] == at(325).timestamp()
    assert at(325) < cut.window.end < at(326)
