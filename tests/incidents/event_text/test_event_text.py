"""The descriptions of ledger events."""

from typing import get_args

from incident_commander.core.event import EventKind
from incident_commander.incidents.event_text import describe_ledger_event
from tests.web.ui.story import RAISE_POOL, ballot

from ..postmortem.test_postmortem_and_updates import Ledger


def test_every_kind_of_event_has_a_description():
    def is_described(event):
        try:
            return bool(describe_ledger_event(event).title)
        except KeyError, ValueError:  # its description needs a payload
            return True
        except NotImplementedError:
            return False

    ledger = Ledger()
    for kind in get_args(EventKind):
        ledger.write(kind, {})
    assert [event.kind for event in ledger.events if not is_described(event)] == []
    assert not is_described(ledger.events[0].model_copy(update={"kind": "incident.unheard_of"}))


def test_a_vote_in_the_name_of_another_agent_is_not_shown_as_that_agents_vote():
    ledger = Ledger()
    for sender in ("resolution", "detection"):
        ledger.write("ballot.cast", ballot("resolution", RAISE_POOL).model_dump(mode="json"), sender)
    own, forged = (describe_ledger_event(event, [RAISE_POOL]).title for event in ledger.events)
    assert own.startswith("Resolution voted: Raise the connection pool")
    assert forged == "Detection sent a vote in Resolution's name"
