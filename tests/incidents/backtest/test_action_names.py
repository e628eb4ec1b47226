"""A rating stays with its action, whichever version wrote the sheet."""

import pytest

from incident_commander.core.fixes.plan import Action
from incident_commander.incidents.backtest.report import names_action


@pytest.mark.parametrize(
    ("name", "arguments", "written"),
    [
        ("rollback", {"reference": "41c9e2", "direction": "back"}, "Roll back cart (reference 41c9e2)"),
        ("rollback", {"reference": "41c9e2"}, "roll back cart (deployment 41c9e2)"),
        ("scale_out", {"factor": 2.0}, "Scale out cart (factor 2.0)"),
        ("rate_limit", {"admit": 0.7}, "Rate-limit cart (admit 0.7)"),
        ("rate_limit", {"admit": 0.7}, "Rate-limit cart (accept 70% of requests)"),
        ("block_sources", {"mode": "block"}, "Block the attacking sources at cart (mode block)"),
        ("redrive", {}, "Redrive the dead letters of cart"),
    ],
)
def test_an_action_is_recognised_by_its_text_and_not_confused(name, arguments, written):
    assert names_action(written, Action(name=name, target="cart", arguments=arguments))
    assert not names_action(written, Action(name=name, target="orders", arguments=arguments))
