"""The descriptions of ledger events."""

from typing import get_args

from incident_commander.core.event import EventKind
from incident_commander.incidents.event_text import describe_ledger_event

from ..postmortem.test_postmortem_and_updates import Ledger


def test_every_kind_of_event_has_a_description():
    def is_described(event):
        try:
            return bool(describe_ledger_event(event).title)
        except (KeyError, ValueError):  # its description needs a payload
            return True
        except NotImplementedError:
            return False

    ledger = Ledger()
    for kind in get_args(EventKind):
        ledger.write(kind, {})
    assert [event.kind for event in ledger.events if not is_described(event)] == []
    assert not is_described(ledger.events[0].model_copy(update={"kind": "incident.unheard_of"}))
