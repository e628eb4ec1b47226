"""The list, the cards and the vote tell an incident's story, and admit what could not be read."""

import pytest
from hypothesis import given, settings

from incident_commander.core.story import IN_PROGRESS, build_story
from incident_commander.core.telemetry import Gap
from incident_commander.core.texts.wording import format_quantity
from incident_commander.web.views.dashboard.cards import build_agent_cards
from incident_commander.web.views.dashboard.vote import summarise_latest_vote
from incident_commander.web.views.pages.incident_row import add_story, build_incident_row
from tests.core.story.ledgers import MODEL_TITLE, NOTHING, RELEASE, RESTART, ROLLBACK, Ledger, ledgers
from tests.web.ui import story

from .test_cards import RESPONSE, record

pytestmark = pytest.mark.usefixtures("long_computation")

TIMEOUT = Gap(signal="metrics", reason="Prometheus timed out", remedy="check it")
NOT_CONNECTED = Gap(signal="metrics", reason="no source of metrics", remedy="connect one", has_no_source=True)


def row_of(shown):
    return add_story(
        build_incident_row(shown.incident, "needs_you", build_story(shown)), shown.incident, build_story(shown)
    )


def cards_of(shown):
    return {card.name: card for card in build_agent_cards([shown])}


def test_after_an_approval_the_row_and_the_cards_say_so_even_if_another_investigation_begins():
    ledger = Ledger().diagnose(NOTHING).start_model().finish_model(ROLLBACK)
    ledger.answer("approved")
    ledger.start_model().show(stage="diagnose")
    row, cards = row_of(ledger.record), cards_of(ledger.record)
    assert (row.summary, row.by_model, row.step) == (f"Likely: {MODEL_TITLE}.", True, 4)
    assert (row.fix_label, row.next_step) == ("Starting the fix", "")
    assert row.fix_detail.startswith("Approved by Ana. Roll back ")
    assert (cards["diagnosis"].finding, cards["diagnosis"].by_model) == (row.summary, True)
    assert [(name, card.state_text) for name, card in cards.items() if card.state == "working"] == [
        ("resolution", "Starting the fix")
    ]


@settings(max_examples=15, deadline=None)
@given(ledgers())
def test_no_card_contradicts_the_row(ledger):
    for shown in ledger.history:
        row, cards = row_of(shown), cards_of(shown)
        if row.summary and cards["diagnosis"].state != "working":
            assert cards["diagnosis"].finding.startswith(row.summary)
        if row.fix_state in IN_PROGRESS:
            assert (cards["resolution"].state_text, cards["diagnosis"].state != "working") == (row.fix_label, True)


def test_a_majority_is_green_only_while_its_fix_goes_ahead():
    def result(ledger):
        for kind, actor, payload, _ in RESPONSE:
            if kind == "ballot.cast":
                ledger.write(kind, payload, actor)
        vote = summarise_latest_vote([ledger.record], story.RULE)
        return vote.state, vote.result, vote.is_void

    def voted(decision="needs_approval"):
        return Ledger().diagnose(RELEASE).vote(RESTART, decision)

    assert result(voted()) == ("reached", "Waiting for approval", False)
    assert result(voted("deny")) == ("reached", "Not fixed", True)
    assert result(voted("allow").verify(works=True)) == ("reached", "Fixed", False)
    assert result(voted("allow").verify(works=False)) == ("reached", "Fix failed", True)
    assert result(voted("deny").start_model().finish_model(ROLLBACK)) == ("failed", "Waiting for approval", True)


def with_gap(gap, *, is_blind):
    """The cards after a response whose every stage had this gap."""
    changes = {"stage.finished": {"gaps": [story.json(gap)]}}
    if is_blind:
        changes |= {
            "agent.ran": {"inputs": {}},
            "anomalies.detected": {"anomalies": []},
            "predictions.made": {"predictions": []},
        }
    return cards_of(record([(kind, by, payload | changes.get(kind, {}), at) for kind, by, payload, at in RESPONSE]))


@pytest.mark.parametrize("is_blind", [True, False])
def test_no_agent_that_needs_an_unreadable_source_is_done(is_blind):
    cards = with_gap(TIMEOUT, is_blind=is_blind)
    for name in ("detection", "diagnosis", "prediction"):
        assert (cards[name].state, cards[name].state_text, cards[name].setup) == ("incomplete", "Missing data", "")
        assert cards[name].finding.endswith("Prometheus timed out.")
    assert "No abnormal" not in cards["detection"].finding
    assert cards["communication"].state == "done"


def test_only_a_source_that_is_not_connected_is_to_be_set_up():
    assert with_gap(NOT_CONNECTED, is_blind=True)["detection"].setup == "metrics"
    assert with_gap(TIMEOUT.updated({"signal": "traces"}), is_blind=False)["detection"].state == "done"


def test_a_unix_time_is_not_shown_as_a_duration():
    assert format_quantity(1_798_444_800, "seconds") == "28 Dec 2026 08:00 UTC"
    assert format_quantity(400 * 86400, "seconds") == "400 d"
