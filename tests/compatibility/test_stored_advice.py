"""Data from the last version in which a model's advice changed the probabilities and a ballot.

That version wrote the files in `with_advice/`, with a local server in place of Bedrock. Do not generate them again.
"""

import gzip
import json
from pathlib import Path

import pytest

from incident_commander.core.demo import DemoRun
from incident_commander.core.event import Event, NewEvent
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.demo.replay.stored_votes import StoredVotes
from incident_commander.demo.replay.vote_again import RevoteInput, replay_vote_variants
from incident_commander.fixes.consensus.certificate import verify_certificate
from incident_commander.web.views.incident.timeline import build_timeline_row
from tests.server.model_trial.cases import run, write_unfamiliar
from tests.server.model_trial.conftest import without_recordings  # noqa: F401

from ..diagnosis.advice import NOVA
from ..incidents.scripted import scripted_incident

pytestmark = pytest.mark.usefixtures("long_computation")

FOLDER = Path(__file__).with_name("with_advice")
STORED = json.loads(gzip.decompress((FOLDER / "incident.json.gz").read_bytes()))


@pytest.fixture
def record():
    return IncidentRecord(
        Incident.model_validate(STORED["incident"]), tuple(map(Event.model_validate, STORED["events"]))
    )


def test_the_diagnosis_keeps_the_models_evidence_and_the_timeline_can_be_shown(record):
    (evidence,) = [each for each in record.diagnosis.hypotheses[0].evidence if each.signal == "model"]
    assert NOVA in evidence.what
    assert evidence.weight > 0
    assert any("suspected accounts" in str(build_timeline_row(each, record.plans)).lower() for each in record.events)


def test_a_certificate_with_a_ballot_that_names_a_model_is_still_valid(record):
    certificate = record.tally.certificate
    verify_certificate(certificate, record.chosen.digest, record.incident.id, STORED["public_keys"])
    (advised,) = [each.ballot for each in certificate.ballots if each.ballot.judgement.models]
    assert (advised.voter, advised.judgement.models) == ("diagnosis", (NOVA,))
    assert advised.judgement.choice_without_models == record.chosen.digest


def test_a_replay_says_that_the_recorded_vote_used_advice(record):
    found = replay_vote_variants(RevoteInput.of(DemoRun.model_validate(STORED["run"]), record), ())
    assert (found.as_it_was.ending, found.as_it_was.action.target) == ("acts", record.chosen.action.target)
    assert f"the recorded vote used advice from {NOVA}" in found.differs
    assert [each.heard for each in found.as_it_was.rounds[0].ballots] == [""] * 5


@pytest.mark.usefixtures("processes")
async def test_repeating_a_stored_vote_says_that_it_used_advice(record, tmp_path):
    async with scripted_incident(tmp_path) as world:
        async with world.database.write() as unit:
            await unit.incidents.add(record.incident.updated({"practice_run": None}))
            for event in record.events:
                await unit.ledger.append(NewEvent(**event.model_dump(include=set(NewEvent.model_fields))))
        _, differs = await StoredVotes(world._stages(), world, world.analysts).repeat(record.incident.id)
    assert differs.startswith(f"The original vote used advice from {NOVA}.")
    assert "The original result was" in differs, "the scripted telemetry is not that of the incident"


def test_a_file_of_answers_that_includes_advice_can_be_replayed(tmp_path):
    write_unfamiliar(tmp_path / "case")
    done = run("bench", "causes", "--seeds", 0, "--data", tmp_path, "--json", "--replay", FOLDER / "answers.jsonl")
    (case,) = json.loads(done.stdout)["model"]["cases"]
    assert case["with_model"] == case["without_model"]
    assert (case["advice_calls"], case["advice_failures"]) == (0, [])
