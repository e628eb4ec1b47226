"""What opens below a claim is what the recording holds about it, for and against, and what produced it."""

import contextlib
import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from incident_commander.web.views.charts import WIDTH
from incident_commander.web.views.recording.evidence import NoSuchClaim, build_evidence_view
from incident_commander.web.views.recording.reasoning import build_reasoning_view
from tests.web.ui import story
from tests.web.ui.recorded import recording as quiet_recording
from tests.web.views.recording import recorded

RECORDING = recorded.recording()


def test_every_claim_that_is_shown_can_be_opened() -> None:
    claims = [claim for step in build_reasoning_view(RECORDING).steps for claim in (*step.claims, *step.more)]
    kinds = {claim.id.partition(".")[0] for claim in claims}
    assert kinds == {"alert", "anomaly", "hypothesis", "prediction", "plan", "ballot", "check"}
    for claim in claims:
        assert build_evidence_view(RECORDING, claim.id).producer.what


def test_a_cause_opens_to_what_speaks_for_and_against_it_with_weights_and_their_sum() -> None:
    view = build_evidence_view(RECORDING, "hypothesis.1")
    assert [(row.what, row.weight_text) for row in view.pro] == [("pool rose to 100%", "+1.20")]
    assert [(row.what, row.weight_text) for row in view.contra] == [("CPU stayed at 38%", "-0.30")]
    assert view.balance == "+0.90 (+1.20 for, -0.30 against)"
    assert view.pro[0].share == 100
    assert (view.pro[0].signal, view.pro[0].at, view.pro[0].kind) == ("metrics", "14:00:10 UTC", "simulated")


def test_an_anomaly_opens_to_its_metric_with_its_usual_value_and_its_onset() -> None:
    view = build_evidence_view(RECORDING, "anomaly.0")
    assert view.chart.summary == "orders-db connection pool utilization: lowest 40%, highest 100%; usual value 40%"
    onset, alert = view.chart.marks
    assert (onset.text, alert.text) == ("onset", "first alert")
    points = [tuple(map(float, point.split())) for point in re.findall(r"[^ML]+", view.chart.curves[0].path)]
    last_calm = max(x for x, y in points if y == points[0][1] and x <= alert.at * WIDTH / 100)
    assert last_calm / WIDTH * 100 == pytest.approx(onset.at, abs=2), "the metric rises at the mark"
    assert [row.what for row in view.pro] == [recorded.SEEN.what]
    assert view.producer.what == "Compares each metric with its past."


def test_a_metric_that_was_not_kept_is_not_drawn() -> None:
    assert build_evidence_view(RECORDING, "prediction.0").chart.curves == ()


def test_a_ballot_opens_to_the_observations_that_it_names_and_says_which_have_no_words() -> None:
    view = build_evidence_view(RECORDING, "ballot.detection")
    assert [row.what for row in view.pro] == [recorded.SEEN.what]
    assert [row.what for row in view.contra] == [recorded.LOGGED.what]
    assert view.pro[0].reference == recorded.SEEN.reference()[:12]
    assert view.note == "This vote cites 1 more observation, for which the ledger stores only hashes."
    assert "Language models that influenced it" in [fact.name for fact in view.facts]


def test_what_an_alert_says_is_passed_on_as_text() -> None:
    facts = {fact.name: fact.text for fact in build_evidence_view(RECORDING, "alert.0").facts}
    assert facts["Summary"] == story.HOSTILE


def test_who_produced_it_is_said_to_be_unknown_where_the_recording_does_not_say() -> None:
    assert "does not say" in build_evidence_view(RECORDING, "hypothesis.1").producer.what


@pytest.mark.parametrize(
    "claim",
    ["", "anomaly", "anomaly.", "anomaly.99", "anomaly.-1", "hypothesis.0", "ballot.nobody", "event.1", "x" * 99],
)
def test_a_claim_that_was_not_made_is_refused(claim: str) -> None:
    with pytest.raises(NoSuchClaim, match="no claim"):
        build_evidence_view(RECORDING, claim)


@given(st.text(max_size=60))
def test_any_text_for_a_claim_is_shown_or_refused(claim: str) -> None:
    with contextlib.suppress(NoSuchClaim):
        assert build_evidence_view(RECORDING, claim).producer.what


def test_a_run_without_an_alert_makes_no_claims() -> None:
    quiet = quiet_recording(alarm=False)
    assert build_reasoning_view(quiet).steps == ()
    with pytest.raises(NoSuchClaim):
        build_evidence_view(quiet, "alert.0")
