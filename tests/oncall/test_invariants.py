"""The rules of paging hold after every step of any sequence of alerts, people's actions, failures and restarts.

The machine drives the real intake, database, watcher, courier and Twilio webhooks. What must hold is worked out from
the steps alone, without the code under test. Its rules and checks are in `invariants/`.
"""

from collections import Counter
from contextlib import ExitStack

import pytest
from hypothesis import settings
from hypothesis.stateful import run_state_machine_as_test

from .invariants.absences import Absences
from .invariants.checks import Checks
from .invariants.declarations import Declarations
from .invariants.expiries import Expiries
from .invariants.late_refusals import LateRefusals
from .invariants.next_page import FIRST_HOURS, NEXT_PAGE_CASES, NextPage
from .invariants.responders import Responders
from .invariants.step_options import CREW, STEP_CASES, StepOptions
from .invariants.trial_mode import TrialMode
from .invariants.unheard_alerts import UnheardAlerts

CASES = {
    "text: acknowledge", "text: escalate", "call: acknowledge", "call: escalate", "an answer is applied in a trial",
    "refused: a wrong code", "refused: another number", "refused: a bad signature", "refused: a request to approve",
    "refused: a repeat", "refused: after a worse alert", "refused: after a recurrence", "refused: after a handover",
    "refused: after an end or a withdrawal", "refused: after a newer escalation", "refused: nothing is waiting",
    "the next contact on time", "the next contact after a failure", "the next contact after a report",
    "the next step on time", "the next step after a failure", "the next step after a report",
    "the next step on request", "the next round on time", "the next round on request",
    "a forgotten acknowledgement pages again",
    "a responder is paged", "a responder acknowledges", "a responder answers by phone",
    "a request ends without an answer",
    "an absent person without cover is paged", "cover is accepted while an alert pages",
    "the colleague who covers is paged", "the cover of a team's member is paged",
    "a declared incident pages in a trial", "a responder is paged in a trial", "an alert pages when the trial ends",
    "a real alert joins an acknowledged drill", "a real alert joins a drill in a trial",
    "a later alert is named after an acknowledgement", "an alert is named again after a late refusal",
    "a page to a holder is refused late", "a later alert is named during a pause",
    "an alert is named as already resolved",
}  # fmt: skip
"""The cases that the long run must reach. Otherwise, some of its checks would pass without having tested anything."""
NO_HOLD = "wait_minutes = 0"


class Paging(LateRefusals, Declarations, TrialMode, Responders, Absences, Expiries, UnheardAlerts, Checks):
    """All rules, in any order."""


def check_histories(count, machine=Paging):
    """Run the machine, and return how often each case has occurred."""
    reached = Counter()
    run_state_machine_as_test(lambda: machine(reached), settings=settings(max_examples=count, stateful_step_count=25))
    return +reached


@pytest.mark.usefixtures("long_computation")
def test_the_invariants_hold():
    check_histories(25)


@pytest.mark.usefixtures("fuzz_run")
@pytest.mark.timeout(3600)
def test_the_invariants_hold_over_many_histories():
    assert CASES - check_histories(400).keys() == set()


def follow_history(machine, *steps):
    """Apply these rules, each given as its name and its arguments, and return the cases that have occurred."""
    reached = Counter()
    with ExitStack() as stack:
        running = machine(reached)
        stack.callback(running.teardown)
        for name, *arguments in steps:
            getattr(running, name)(*arguments)
            running.check()
    return set(+reached)


@pytest.mark.usefixtures("long_computation")
def test_the_invariants_hold_when_an_acknowledgement_is_forgotten():
    reached = follow_history(Paging, ("an_acknowledgement_is_forgotten", True, True))
    assert "a forgotten acknowledgement pages again" in reached


@pytest.mark.usefixtures("long_computation")
def test_the_invariants_hold_when_the_page_about_a_brief_alert_is_refused_after_an_acknowledgement():
    reached = follow_history(
        Paging,
        ("fire", "A", "critical"),
        ("acknowledge", "A"),
        ("time_passes", 600),
        ("fire", "B", "critical"),
        ("resolve", "B"),
        ("time_passes", 600),
        ("fire", "F", "low"),
        ("acknowledge", "A"),
        ("refuse_last_page_to_a_holder",),
        ("time_passes", 300),
    )
    assert "a page to a holder is refused late" in reached


@pytest.mark.usefixtures("long_computation")
def test_the_invariants_hold_when_an_escalation_continues_in_another_incident():
    start = ("two_teams_have_alerts", 0, "high", "high", None, False)
    assert follow_history(Paging, start, ("time_passes", 300), ("regroup", "A", "C"), ("time_passes", 700))


@pytest.mark.usefixtures("long_computation")
def test_the_invariants_hold_when_a_moved_alert_returns_within_a_second():
    start = ("two_teams_have_alerts", 0, "low", "low", "low", False)
    moved = (("regroup", "F", "C"), ("resolve", "F"), ("regroup", "C", "A"), ("resolve", "A"), ("resolve", "C"))
    assert follow_history(Paging, start, *moved, ("a_later_alert_resolves_at_once", "BA", False))


@pytest.mark.usefixtures("long_computation")
def test_the_invariants_hold_when_an_alert_is_briefly_as_severe_as_its_acknowledged_namesake():
    class WithHandover(Paging):
        def hand_over(self, key):
            with self.handover(key):
                pass

    start = (("two_teams_have_alerts", 0, "high", "high", "critical", True), ("hand_over", "A"))
    later = (("fire", "B", "critical"), ("acknowledge", "B"), ("fire", "A", "critical"), ("resolve", "A"))
    assert follow_history(WithHandover, *start, *later, ("time_passes", 900))


@pytest.mark.usefixtures("long_computation")
def test_the_invariants_hold_in_every_case_of_the_steps_that_wait_or_take_turns():
    with_one_away = follow_history(
        StepOptions,
        ("begin", ("ben",), "low"),
        ("time_passes", 240),
        ("fail_over",),
        ("a_sender_keeps_repeating", 0),
        ("fire", "high"),
        ("send_again", 1, "critical"),
        ("fail_over",),
        ("resolve", 1),
        ("nobody_is_paged_for_a_while", "silence", 15, True),
        ("nobody_is_paged_for_a_while", "trial", 15, True),
        ("acknowledge", 0),
        ("time_passes", 1800),
    )
    with_all_away = follow_history(StepOptions, ("begin", CREW, "critical"), ("time_passes", 240))
    assert STEP_CASES - with_one_away - with_all_away == set()


@pytest.mark.usefixtures("long_computation")
def test_steps_that_wait_or_take_turns_page_exactly_when_they_should():
    check_histories(2, StepOptions)


@pytest.mark.usefixtures("fuzz_run")
@pytest.mark.timeout(3600)
def test_steps_that_wait_or_take_turns_do_so_over_many_histories():
    assert STEP_CASES - check_histories(150, StepOptions).keys() == set()


@pytest.mark.usefixtures("long_computation")
def test_the_invariants_hold_when_an_outage_returns_through_other_rules():
    reached = follow_history(
        NextPage,
        ("begin", "ana", ["ben", "cy"], NO_HOLD, (NO_HOLD, NO_HOLD), "false", False),
        ("the_alert_flaps", 4, 5, True),
    )
    assert "another rule continues the escalation" in reached


@pytest.mark.usefixtures("long_computation")
def test_the_invariants_hold_when_the_hours_of_the_first_step_end():
    reached = follow_history(
        NextPage,
        ("begin", "ana", ["ben", "cy"], FIRST_HOURS, (NO_HOLD, NO_HOLD), "false", False),
        ("time_passes", 310, 3),
        ("paging_pauses", "snooze"),
        ("a_person_approves_and_later_withdraws",),
        ("time_passes", 310, 1),
    )
    assert "a page follows after the first step's hours" in reached


@pytest.mark.usefixtures("long_computation")
def test_the_invariants_hold_when_a_route_that_is_paging_is_edited_and_its_incident_is_merged():
    reached = follow_history(
        NextPage,
        ("begin", "ana", ["ben", "cy"], NO_HOLD, (NO_HOLD, NO_HOLD), "false", False),
        ("time_passes", 310, 2),
        ("the_first_step_is_edited", FIRST_HOURS),
        ("the_incident_is_merged",),
    )
    assert {"the route is edited", "the incident is merged", "a page follows after the first step's hours"} <= reached


@pytest.mark.usefixtures("long_computation")
def test_a_critical_alert_always_has_a_next_page():
    check_histories(3, NextPage)


@pytest.mark.usefixtures("fuzz_run")
@pytest.mark.timeout(3600)
def test_a_critical_alert_has_a_next_page_over_many_histories():
    assert NEXT_PAGE_CASES - check_histories(100, NextPage).keys() == set()
