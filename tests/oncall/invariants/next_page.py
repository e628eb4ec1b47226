"""A critical alert that no person has acknowledged always has a next page, whatever its steps wait for.

Its escalation starts again only for a reason, because that delays the later steps. The steps are drawn at random.
Two routes share them, and the slow one does not repeat.
"""

from datetime import timedelta

from hypothesis import strategies as st
from hypothesis.stateful import initialize, invariant, precondition, rule

from incident_commander.oncall.trial_mode.switch import TrialModeSwitch

from ..team import MONDAY_NOON
from .model import Model

PEOPLE = """
people.ana.notify = "call:+14155550101"
people.ben.notify = "call:+14155550102"
people.cy.notify = "json://cy.example"
people.una.notify = []
teams.crew = ["ana", "ben"]
"""
MAX_SILENCE = timedelta(minutes=5)
"""The wait after each step of the fast route."""
SAME_OUTAGE = timedelta(minutes=10)
NEXT_PAGE_CASES = {
    "a call is missed", "the alert flaps", "a program approves", "a person approves", "a page follows",
    "another rule continues the escalation", "a page follows after the first step's hours",
    "the route is edited", "the incident is merged",
}  # fmt: skip
FIRST_HOURS = 'wait_for_hours = "Mon 12:00-12:08 UTC"'
FIRST_HOURS_END = MONDAY_NOON + timedelta(minutes=8)
FIRST_HOLDS = {
    "wait_minutes = 0": timedelta(),
    "wait_minutes = 3": timedelta(minutes=3),
    FIRST_HOURS: timedelta(days=7),
}
"""The options of the first step, each with the longest time for which it holds an alert."""
holds = st.sampled_from(
    ["min_alerts = 50", 'wait_for_hours = "Thu 08:00-18:00 UTC"', "wait_minutes = 17", "wait_minutes = 0"]
)


class NextPage(Model):
    """Follows one alert on the fast route.

    Attributes:
        alert: Its name, which changes when the outage returns through another rule.
        escalation_in_progress: The escalation that must continue, or None if a new one may start.
        has_paged: Whether its outage has paged somebody. The first step then holds it only with exact times.
        owed_since: When its outage began, somebody was last paged, or the last reason not to page ended.
        resolved_at: When it resolved, or None while it fires.
    """

    routes = PEOPLE + 'routes = [{ notify = "cy" }]'

    @initialize(
        first=st.sampled_from(["ana", "crew"]),
        then=st.permutations(["ben", "cy", "una", "ana"]),
        first_hold=st.sampled_from(sorted(FIRST_HOLDS)),
        later=st.tuples(holds, holds),
        exact_times=st.sampled_from(["false", "true"]),
        joins=st.booleans(),
    )
    def begin(self, first, then, first_hold, later, exact_times, joins):
        route = f"""[[routes]]
            notify = "{first}"
            then = {then[:2]}
            exact_times = {exact_times}
            steps = [
              {{ number = 1, {first_hold}, take_turns = true }},
              {{ number = 2, {later[0]} }},
              {{ number = 3, {later[1]} }},
            ]
        """
        slow = 'labels.alertname = "Slow"\ntake_within_minutes = 60\nrepeat = false\n'
        self.team.file.write_text(f"{PEOPLE}{route}{slow}{route}take_within_minutes = 5")
        self.first_hold, self.has_exact_times, self.has_paged = first_hold, exact_times == "true", False
        self.owed_since = self.resolved_at = self.team.now
        self.is_acknowledged = self.has_person_approved = False
        self.alert, self.escalation_in_progress = "Fast", None
        self.incident_id = None
        self.restart()
        if joins:
            self.run(self.team.fire("Slow"))
        self._fire()

    async def _was_end_announced(self):
        """The messages do not show this, because nobody is called about the end of an incident."""
        async with self.team.database.read() as unit:
            known = await unit.outbox.known(self.incident_id)
        return known is not None and known.phase == "over"

    def _fire(self):
        if self.incident_id and self.runner.run(self._was_end_announced()):
            self.escalation_in_progress, self.has_paged = None, False
        self.run(self.team.fire(self.alert))
        before, self.incident_id = self.incident_id, self.incident(self.alert).id
        if self.team.now - self.resolved_at >= SAME_OUTAGE or self.incident_id != before:
            self.owed_since, self.escalation_in_progress, self.has_paged = self.team.now, None, False
        self.resolved_at = None

    @rule(seconds=st.sampled_from([310, 490, 70, 1000]), times=st.integers(1, 3))
    def time_passes(self, seconds, times):
        for _ in range(times):
            self.run(self.team.wait(seconds))

    @rule(times=st.sampled_from([4, 1]), quiet_seconds=st.sampled_from([5, 400, 700]), changes_rule=st.booleans())
    def the_alert_flaps(self, times, quiet_seconds, changes_rule):
        for _ in range(times):
            self.run(self.team.resolve(self.alert))
            self.resolved_at = self.team.now
            self.run(self.team.wait(quiet_seconds))
            if changes_rule:
                self.alert = f"Fast{len(self.team.alerts)}"
            self._fire()
            self.reached["another rule continues the escalation"] += changes_rule and bool(self.escalation_in_progress)
            self.run(self.team.wait(130))
        self.reached["the alert flaps"] += 1

    @precondition(lambda self: self.team.phone_pages)
    @rule(status=st.sampled_from(["no-answer", "failed", "completed"]))
    def the_last_call_is_missed(self, status):
        call = max(self.team.phone_pages, key=lambda page: page.position)
        self.run(self.team.hears(call.sent.report(status)))
        self.settle()
        self.reached["a call is missed"] += 1

    @rule()
    def a_program_approves(self):
        self.run(self.team.approve_with_token(self.alert, "auto-approver"))
        self.time_passes(310, 1)
        self.reached["a program approves"] += 1

    @precondition(lambda self: not self.has_person_approved)  # Once is enough, because it starts everything again.
    @rule()
    def a_person_approves_and_later_withdraws(self):
        self.run(self.team.approve_with_token(self.alert, "ana"))
        self.is_acknowledged = self.has_person_approved = True
        self.run(self.team.wait(900))
        assert not self.team.new_pages, "somebody was paged after an acknowledgement"
        self.escalation_in_progress = None
        self.run(self.team.release(self.alert))
        self.is_acknowledged, self.owed_since = False, self.team.now
        self.reached["a person approves"] += 1

    @rule(how=st.sampled_from(["snooze", "silence", "trial"]))
    def paging_pauses(self, how):
        if how == "trial":
            switch = TrialModeSwitch(self.team.database, self.team.notifications)
            self.run(switch.turn_on(timedelta(minutes=15), "manager"))
            self.settle()
        else:
            self.run(self.team.pause(self.alert, how, "ana", 15))
        self.run(self.team.wait(901))
        self.escalation_in_progress = None

    @precondition(lambda self: self.has_paged and not self.has_exact_times)
    @rule(first_hold=st.sampled_from(sorted(FIRST_HOLDS)))
    def the_first_step_is_edited(self, first_hold):
        self.team.file.write_text(
            self.team.file.read_text().replace(f"number = 1, {self.first_hold}", f"number = 1, {first_hold}")
        )
        self.first_hold, self.escalation_in_progress = first_hold, None
        self.restart()
        self.time_passes(310, 1)
        self.escalation_in_progress = None  # An edit that is undone may resume the earlier escalation.
        self.reached["the route is edited"] += 1

    @precondition(lambda self: self.has_paged and not self.has_exact_times)
    @rule()
    def the_incident_is_merged(self):
        other = f"Info{len(self.team.alerts)}"
        self.run(self.team.fire(other, "low", other, cluster=other))
        self.escalation_in_progress = None
        self.run(self.team.merge(other, self.alert))
        self.incident_id = self.incident(self.alert).id
        self.run(self.team.resolve(other))
        self.time_passes(310, 1)
        self.reached["the incident is merged"] += 1

    @rule()
    def restart(self):
        self.team.start()
        self.run(self.team.load())
        self.settle()

    @invariant()
    def check(self):
        new, self.team.new_pages = self.team.new_pages, []
        for page in (page for page in new if not page.escalation.is_fallback):
            assert self.escalation_in_progress in (None, page.escalation), f"{page} has started the escalation again"
            self.escalation_in_progress = page.escalation
        if new:
            self.owed_since, self.has_paged = self.team.now, True
            self.reached["a page follows"] += 1
            is_after_hours = self.first_hold == FIRST_HOURS and self.team.now >= FIRST_HOURS_END
            self.reached["a page follows after the first step's hours"] += is_after_hours
        if self.resolved_at is None and not self.is_acknowledged:
            may_be_held = self.has_exact_times or not self.has_paged
            limit = MAX_SILENCE + (FIRST_HOLDS[self.first_hold] if may_be_held else timedelta())
            assert self.team.now - self.owed_since <= limit, f"nobody has been paged since {self.owed_since}"
