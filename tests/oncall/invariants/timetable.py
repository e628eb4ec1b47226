"""Says which pages of an escalation are due, by the rules in docs/reference/paging.md."""

from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import pairwise

from .organisation import CONTACTS, Chain


@dataclass
class Timetable:
    """The pages that an escalation has sent, and those that follow from them.

    Attributes:
        pages: The pages so far, by their step and their contact.
        now: The time, or None to leave out the pages that are due only because time has passed.
    """

    chain: Chain
    pages: dict
    now: datetime | None
    is_urgent: bool

    def due(self):
        """Return the reason for each page that is due and has not been queued, by its step and its contact."""
        return {key: why for key, why in self._owed().items() if not self._is_past_the_end(key[0])}

    def has_ended(self):
        """Return whether the last round is over."""
        return any(self._is_past_the_end(step) for step, _ in self._owed())

    def _is_past_the_end(self, step):
        return self.chain.rounds is not None and step >= self.chain.rounds * len(self.chain.steps)

    def _owed(self):
        size, reached = len(self.chain.steps), max((step for step, _ in self.pages), default=0)
        steps = range(reached - reached % size, reached + 1)
        owed = {}
        for step in steps:
            owed |= self._first_contacts(step, "a first page") | self._later_contacts(step)
        why = self._why_next_step(reached) if (reached + 1) % size else self._why_next_round(steps)
        if why:
            owed |= self._first_contacts(reached + 1, why)
        return {key: why for key, why in owed.items() if key not in self.pages}

    def _people(self, step):
        return self.chain.steps[step % len(self.chain.steps)]

    def _pages_to(self, step, *people):
        return [self.pages.get((step, contact)) for person in people for contact in CONTACTS[person]]

    def _first_contacts(self, step, why):
        return {(step, next(iter(CONTACTS[person]))): why for person in self._people(step)}

    def _later_contacts(self, step):
        owed = {}
        for person in self._people(step):
            if _has_escalated(self._pages_to(step, person)):
                continue
            for previous, contact in pairwise(CONTACTS[person]):
                page = self.pages.get((step, previous))
                if _is_lost(page):
                    owed[step, contact] = f"the next contact after {'a report' if page.is_missed else 'a failure'}"
                elif page and self.is_urgent and self._has_passed(page.delivered_at, CONTACTS[person][contact]):
                    owed[step, contact] = "the next contact on time"
        return owed

    def _why_next_step(self, step):
        pages = self._pages_to(step, *self._people(step))
        last = [self._pages_to(step, person)[-1] for person in self._people(step)]
        if _has_escalated(pages):
            return "the next step on request"
        if all(map(_is_lost, last)) and any(each.is_missed for each in last):
            return "the next step after a report"
        if all(map(_is_lost, pages)):
            return "the next step after a failure"
        first = min((each.delivered_at for each in pages if each and each.delivered_at), default=None)
        return "the next step on time" if self._has_passed(first, self._wait_after(step)) else ""

    def _why_next_round(self, steps):
        if not self.is_urgent:
            return ""
        if _has_escalated(self._pages_to(steps[-1], *self._people(steps[-1]))):
            return "the next round on request"
        people = [self._pages_to(step, person) for step in steps for person in self._people(step)]
        if not all(all(pages) or _has_escalated(pages) for pages in people):
            return ""
        last = max(each.delivered_at or each.queued_at for pages in people for each in pages if each)
        return "the next round on time" if self._has_passed(last, self._wait_after(steps[-1])) else ""

    def _wait_after(self, step):
        return self.chain.waits[step % len(self.chain.steps)]

    def _has_passed(self, since, minutes):
        return since is not None and self.now is not None and since + timedelta(minutes=minutes) <= self.now


def _is_lost(page):
    return page is not None and (page.has_failed or page.is_missed)


def _has_escalated(pages):
    return any(each and each.is_escalated for each in pages)
