"""The recordings that come with the product still open and verify, whichever version made them.

No test compares their wording with the current code, so a changed prompt or message never needs a new recording.
"""

import os
from pathlib import Path

import pytest

from incident_commander.core.release import RELEASE
from incident_commander.demo.replay.recording import Recording
from incident_commander.server.cli.demo.recordings import load_chosen_recordings
from incident_commander.web.views.recording.evidence import build_evidence_view
from incident_commander.web.views.recording.proof import verify_recorded_decision
from incident_commander.web.views.recording.reasoning import build_reasoning_view
from incident_commander.web.views.recording.services import build_ai_services_view
from tests.compatibility.test_previous_release import PREVIOUS_VERSION
from tests.loopback.account.stand_in_recordings import INVESTIGATED, RUNS, WITH_MEMORY
from tests.real_run import RealRun
from tests.running import REPOSITORY
from tests.web.ui.recorded import FILES, kept

pytestmark = pytest.mark.usefixtures("long_computation")

for_each_file = pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)


def test_the_chosen_runs_are_recorded_and_no_others() -> None:
    runs = [kept(file.name).run for file in FILES]
    assert {(run.scenario, run.seed) for run in runs} == {(run.scenario, run.seed) for run in load_chosen_recordings()}


@for_each_file
def test_the_signatures_and_the_ledger_verify(file: Path) -> None:
    proof = verify_recorded_decision(kept(file.name))
    assert [step.name for step in proof.steps if step.state == "fail"] == []
    unproven = [step.name for step in proof.steps if step.group != "certificate" and step.state != "pass"]
    # The ledger of WITH_MEMORY also had the earlier incident, whose events are not in the recording.
    assert unproven == (["The ledger is complete"] if file.stem == WITH_MEMORY else [])


@for_each_file
def test_the_investigated_runs_show_the_models_conclusion_with_its_date_and_version(file: Path) -> None:
    recording = kept(file.name)
    view = build_ai_services_view(recording)
    is_investigated = file.stem in INVESTIGATED
    assert recording.has_model_investigation == is_investigated
    assert any(trace.conclusion for trace in view.traces) == is_investigated
    dated = f"{recording.recorded_at:%b %Y} with version {recording.versions['incident-commander']}."
    assert (dated in view.investigated_by) == is_investigated


@pytest.mark.parametrize("run", RUNS)
def test_the_requests_for_aws_services_went_to_stand_ins(run: str) -> None:
    sources = {usage.provenance.source for usage in kept(f"{run}.json").record.ai_answers.usage}
    assert sources == {"loopback"}, "run python -m tests.loopback.account.stand_in_recordings"


def test_the_files_that_the_evidence_cites_exist() -> None:
    sources = set()
    for file in FILES:
        recording = kept(file.name)
        for step in build_reasoning_view(recording).steps:
            for claim in (*step.claims, *step.more):
                view = build_evidence_view(recording, claim.id)
                sources.update(row.source for row in (*view.pro, *view.contra))
    paths = [source for source in sources if source.endswith((".toml", ".py"))]
    assert paths
    assert [path for path in paths if not (REPOSITORY / "incident_commander" / path).is_file()] == []


def test_the_recordings_are_made_again_for_each_release() -> None:
    """Between releases, those of the previous release are accepted too."""
    accepted = {RELEASE.version} if os.environ.get("RELEASING") else {RELEASE.version, PREVIOUS_VERSION}
    outdated = [file.name for file in FILES if kept(file.name).version not in accepted]
    assert outdated == [], "record them again, as docs/development/releases.md describes"


def test_the_current_code_finds_the_recorded_cause_and_fix(real_run: RealRun, stored_recording: Recording) -> None:
    today, recorded = real_run.recording.record, stored_recording.record
    remedy = "run incident-commander record-scenarios"
    assert today.diagnosis.cause.fault == recorded.diagnosis.cause.fault, remedy
    assert today.diagnosis.cause.service == recorded.diagnosis.cause.service, remedy
    assert (today.chosen.action, today.incident.status) == (recorded.chosen.action, recorded.incident.status), remedy
