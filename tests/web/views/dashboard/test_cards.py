"""The cards and the vote at each moment of a response."""

from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.findings import Anomaly, Diagnosis
from incident_commander.core.fixes.ballot import Judgement
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.wording import NO_ACTION_HELPS, describe_plan, describe_vote_reason
from incident_commander.web.views.dashboard.cards import build_agent_cards
from incident_commander.web.views.dashboard.vote import summarise_latest_vote
from tests.web.ui import story

ANOMALY = Anomaly(
    service=story.DATABASE, metric="connections", unit="count", score=0.9, direction="up", onset=story.at(0),
    baseline=10, observed=40, ongoing=True,
)  # fmt: skip
KINDS = {
    "diagnose": ("diagnosis.made",),
    "predict": ("predictions.made",),
    "propose": ("plans.proposed",),
    "deliberate": ("ballot.cast", "quorum.reached"),
    "execute": ("checks.registered", "action.requested", "action.received"),
    "verify": ("check.judged",),
    "communicate": ("update.published",),
    "learn": ("postmortem.written",),
}


def stage(name, *happened, round=1):
    started = ("stage.started", "response", {"stage": name, "round": round}, 90)
    return [started, *happened, ("stage.finished", "response", {"stage": name, "round": round, "next": "go_on"}, 90)]


RESPONSE = stage(
    "detect",
    ("agent.ran", "detection", story.json(story.RUN), 81),
    ("anomalies.detected", "detection", {"anomalies": [story.json(ANOMALY)], "evidence": []}, 82),
)
for name, kinds in KINDS.items():
    RESPONSE += stage(name, *(each for each in story.TOLD if each[0] in kinds))


def record(happened, id=story.ID, **fields):
    """An incident in the stage that its events leave it in."""
    kind, _, payload, _ = [each for each in happened if each[0].startswith("stage.")][-1]
    incident = story.incident(stage=payload["stage"] if kind == "stage.started" else None, id=id)
    if payload["stage"] in ("communicate", "learn"):
        incident = incident.updated({"status": "resolved", "ended_at": story.at(600)})
    return IncidentRecord(incident.updated(fields), story.events(*happened, id=id))


def moments():
    return [record(RESPONSE[:end]) for end in range(1, len(RESPONSE) + 1)]


def test_before_any_incident_six_agents_are_idle_and_have_no_confidence():
    assert [(card.state, card.confidence, card.incident.id) for card in build_agent_cards([])] == [("idle", "", "")] * 6
    assert summarise_latest_vote([], story.RULE).headline == "A fix needs 4 of 5 votes"


def test_the_agents_work_one_after_another_and_wait_for_their_turn():
    earlier, worked = record(RESPONSE, IncidentId("inc-0")), []
    for moment in moments():
        cards = build_agent_cards([moment, earlier])
        worked += [card.name for card in cards if card.state == "working"]
        assert sum(card.state == "working" for card in cards) <= 1
        assert all((card.state == "waiting") == (card.name not in worked) for card in cards)
        assert {(card.incident.id, card.incident.practice) for card in cards if card.name in worked} == {
            (story.ID, True)
        }
    assert list(dict.fromkeys(worked)) == [card.name for card in cards]


def test_each_card_has_its_own_finding_and_a_confidence_only_where_there_is_one():
    found = {card.name: (card.finding, card.confidence) for card in build_agent_cards([record(RESPONSE)])}
    assert found["detection"] == ("Found 1 abnormal metric in orders-db.", "")
    assert (story.DATABASE in found["diagnosis"][0], found["diagnosis"][1]) == (True, "Score 86%")
    assert (story.CHECKOUT in found["prediction"][0], found["prediction"][1]) == (True, "Score 78%")
    assert found["resolution"][0] == f"{describe_plan(story.RAISE_POOL)}."
    assert found["verification"] == ("1 of 2 checks passed.", "")
    assert found["communication"] == ("The postmortem is ready.", "")


def test_an_agent_without_data_or_with_an_error_says_so_and_states_no_confidence():
    blind = story.RUN.updated({"agent": "diagnosis", "stage": "diagnose", "inputs": {}, "confidence": 0.0})
    happened = [
        *stage("detect", ("agent.ran", "detection", story.json(story.RUN.updated({"error": "out of memory"})), 81)),
        *stage(
            "diagnose",
            ("agent.ran", "diagnosis", story.json(blind), 82),
            ("diagnosis.made", "diagnosis", story.json(Diagnosis(verdict="inconclusive")), 82),
        ),
        *stage("learn"),
    ]
    detection, diagnosis, prediction, *_ = cards = build_agent_cards([record(happened)], quarantined=["prediction"])
    assert (detection.state, detection.finding) == ("failed", "Its last run failed: out of memory")
    assert (diagnosis.state, diagnosis.state_text, diagnosis.setup) == ("incomplete", "No data", "metrics")
    assert prediction.state == "quarantined"
    assert {card.confidence for card in cards} == {""}


def test_an_agent_that_votes_without_metrics_says_what_it_goes_by():
    def detection(inputs):
        ran = ("agent.ran", "detection", story.json(story.RUN.updated({"inputs": inputs})), 81)
        found = ("anomalies.detected", "detection", {"anomalies": [], "evidence": []}, 82)
        card = build_agent_cards([record([*stage("detect", ran, found), *stage("learn")])])[0]
        return card.state_text, card.finding

    assert detection({}) == ("No data", "There were no metrics to examine.")
    assert detection({"hosts": 1}) == (
        "No metrics",
        "It has no metrics, so it judges fixes by the state of your hosts.",
    )


def test_work_on_a_real_incident_is_shown_before_work_on_a_newer_practice_incident():
    real = record(RESPONSE[:5], IncidentId("inc-real"), practice_run=None)
    assert {card.incident.id for card in build_agent_cards([record(RESPONSE[:5]), real])[:2]} == {"inc-real"}


def test_an_incident_without_telemetry_changes_only_the_card_of_the_agent_that_works_on_it():
    blind = record([*stage("detect"), stage("diagnose")[0]], IncidentId("inc-real"), practice_run=None)
    cards = build_agent_cards([blind, record(RESPONSE)])
    assert [card.name for card in cards if card.incident.id == "inc-real"] == ["diagnosis"]


def test_the_vote_fills_ballot_by_ballot():
    votes = [vote for moment in moments() if (vote := summarise_latest_vote([moment], story.RULE)).state != "none"]
    assert [sum(cell.state != "pending" for cell in vote.ballots) for vote in votes[:7]] == [0, 1, 2, 3, 4, 5, 5]
    assert [cell.state for cell in votes[-1].ballots] == ["for"] * 4 + ["abstained"]
    assert "%" not in votes[-1].model_dump_json()
    assert (votes[0].is_current, votes[-1].is_current, votes[-1].headline) == (True, False, "4 of 5 agents agree")


def test_a_vote_against_all_fixes_says_how_the_best_fix_was_rated():
    nothing, fix = "0" * 64, "1" * 64
    doubt = Judgement(choice=nothing, scores={nothing: 0.81, fix: 0.19}, confidence=0.8, reason=NO_ACTION_HELPS)
    assert "the best proposed fix only a 19% chance" in describe_vote_reason(doubt)
    assert describe_vote_reason(doubt.updated({"scores": {nothing: 1.0}})) == NO_ACTION_HELPS


def test_a_new_round_does_not_show_the_ballots_of_the_last():
    vote = summarise_latest_vote([record([*RESPONSE, stage("deliberate", round=2)[0]])], story.RULE)
    assert (vote.state, {cell.state for cell in vote.ballots}) == ("voting", {"pending"})
