"""Twilio passes on replies, key presses and delivery reports, which may be valid, forged, repeated or late."""

from collections import Counter, defaultdict
from datetime import timedelta

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import precondition, rule

from incident_commander.web.api.problems import Refused
from tests.mock_twilio import reply, signed

from .organisation import LONGEST_WAIT, RANK, SERVICES
from .trial_mode import TrialMode

VALID_FOR = timedelta(hours=24)
MAX_WRONG_CODES_IN_AN_HOUR = 5
OTHER_NUMBERS = ("+14155550101", "+14155550104", "+14155550199")
"""The numbers of Ana, of Finn and of a stranger."""
FORGERIES = ["a wrong code", "another number", "a bad signature", "a request to approve"]
CHANGES = ["recurred", "worse", "withdrawn", "another alert", "trial", "restart", "closed"]
CHANGES_IN_A_ROW = 3
MAY_RECORD = {"acknowledge": {"incident.taken", "responder.answered"}, "escalate": {"page.escalated"}}
"""All that an answer may add to the ledger. In particular, it never approves anything."""

answers = st.sampled_from(["acknowledge", "acknowledge", "escalate"])


class Phones(TrialMode):
    def __init__(self, reached):
        super().__init__(reached)
        self._wrong_codes = defaultdict(list)

    @precondition(lambda self: self._answerable())
    @rule(data=st.data(), answer=answers, repeats=st.booleans())
    def answer_any_page(self, data, answer, repeats):
        phone_page = data.draw(st.sampled_from(self._answerable()))
        for _ in range(1 + repeats):
            self.answer(phone_page, answer)

    @precondition(lambda self: self._current())
    @rule(data=st.data(), escalations=st.integers(0, 2), seconds=st.sampled_from([0, 120]))
    def answer_current_pages(self, data, escalations, seconds):
        for answer in (*["escalate"] * escalations, "acknowledge"):
            self.time_passes(seconds)
            if current := self._current():
                self.answer(data.draw(st.sampled_from(current)), answer)

    @rule(data=st.data(), key=st.sampled_from("AFBG"), changes=st.permutations(CHANGES), answer=answers)
    def answer_after_changes(self, data, key, changes, answer):
        for change in changes[:CHANGES_IN_A_ROW]:
            self.fire(key, "high")
            self._answer_after(data, change, answer)

    @precondition(lambda self: self._current_of_routes())
    @rule(data=st.data(), answer=answers)
    def answer_pages_of_escalations_that_have_started_again(self, data, answer):
        for change in ("silenced for a while", "worse", "recurred"):
            self._answer_after(data, change, answer)

    def _answer_after(self, data, change, answer):
        if self._current_of_routes():
            phone_page, paged = self._some_current_page(data)
            self._change(paged, change)
            self.answer(phone_page, answer)

    @precondition(lambda self: self._current_of_routes())
    @rule(data=st.data(), answer=answers, waits=st.booleans())
    def answer_during_a_handover(self, data, answer, waits):
        phone_page, key = self._some_current_page(data)
        with self.handover(key):
            if waits:
                self.time_passes(LONGEST_WAIT.seconds)
            self.answer(phone_page, answer)

    def _some_current_page(self, data):
        """Draw a text or a call that waits for an answer, and return it with one of its alerts."""
        phone_page = data.draw(st.sampled_from(self._current_of_routes()))
        return phone_page, self._waiting_alerts(phone_page.pages[-1].escalation)[0]

    def _change(self, key, change):
        severity = self.firing[key].severity
        match change:
            case "worse":
                self.fire(key, "critical")
            case "recurred":
                self.fire("F" if key != "F" else "B", "low")  # so that the incident may stay open
                self.resolve(key)
                self.fire(key, severity)
            case "withdrawn":
                self.acknowledge(key)
                self.release(key)
            case "silenced for a while":
                self.silence(SERVICES[key], minutes=2)
                self.time_passes(120)
            case "closed":
                self.close(key)
            case "another alert":
                self.fire("B" if key == "F" else "F", "critical")
            case "trial" if not self.in_trial():
                self.start_a_trial(15, declared="high")
            case "restart":
                self.restart()

    @precondition(lambda self: self._current())
    @rule(data=st.data())
    def forge_answers(self, data):
        sent = data.draw(st.sampled_from(self._current())).sent
        other = data.draw(st.sampled_from([each for each in OTHER_NUMBERS if each != sent.to]))
        for forgery in FORGERIES:
            self._send_forgery(sent, forgery, other)

    def _send_forgery(self, sent, forgery, other):
        request = self._forged_key_press(sent, forgery, other) if sent.is_call else self._forged(sent, forgery, other)
        before = self._recorded()
        if forgery == "a bad signature":
            request.headers["X-Twilio-Signature"] = reply(sent.to, "another request").headers["X-Twilio-Signature"]
            with pytest.raises(Refused, match="signature"):
                self.run(self.team.hears(request))
        else:
            self.run(self.team.hears(request))
        assert (self._recorded(), self.settle()) == (before, []), f"{forgery} has changed something"
        self.reached[f"refused: {forgery}"] += 1

    def _forged(self, sent, forgery, other):
        if forgery == "a wrong code":
            used = {each.sent.code for each in self.team.phone_pages if not each.sent.is_call}
            self._wrong_codes[sent.to].append(self.team.now)
            return reply(sent.to, next(code for code in map(str, range(10**5, 10**6)) if code not in used))
        if forgery == "another number":
            self._wrong_codes[other].append(self.team.now)
            return reply(other, sent.code)
        return reply(sent.to, f"approve {sent.code}" if forgery == "a request to approve" else sent.code)

    def _forged_key_press(self, sent, forgery, other):
        url = str(sent.press("1").url)
        if forgery == "a wrong code":
            return signed(f"{url.rpartition('/')[0]}/{'0' * 32}", {"To": sent.to, "Digits": "1"})
        if forgery == "another number":
            return signed(url, {"To": other, "Digits": "1"})
        return sent.press("2" if forgery == "a request to approve" else "1")

    @precondition(lambda self: self._answerable())
    @rule(data=st.data(), is_missed=st.booleans())
    def report_on_any_page(self, data, is_missed):
        self._report(data, data.draw(st.sampled_from(self._answerable())), is_missed=is_missed)

    @precondition(lambda self: self._current())
    @rule(data=st.data(), count=st.integers(1, 3), seconds=st.sampled_from([20, 0, 120]))
    def the_newest_pages_are_missed(self, data, count, seconds):
        for _ in range(count):
            if current := self._current():
                self._report(data, current[0], is_missed=True)
                self.time_passes(seconds)

    def _report(self, data, phone_page, *, is_missed):
        sent = phone_page.sent
        missed = ["no-answer", "completed", "busy", "failed"] if sent.is_call else ["undelivered", "failed"]
        status = data.draw(st.sampled_from(missed if is_missed else ["queued", "ringing", "sent", "delivered"]))
        before = self._recorded()
        self.run(self.team.hears(sent.report(status)))
        assert (self._recorded() - before).keys() <= {"page.missed"}
        if is_missed and not phone_page.answers:
            next(each for each in self.team.received if each.sent is sent).is_missed = True
            for page in phone_page.pages:
                page.escalation.pages.get((page.step, page.contact), page).is_missed = True
        self.settle()

    def answer(self, phone_page, answer):
        """Send a real answer, and check that it is applied if it must be, and not applied if it must not be."""
        sent, pages = phone_page.sent, phone_page.pages
        if sent.is_call:
            request = sent.press("1" if answer == "acknowledge" else "3")
        else:
            request = reply(sent.to, f"{'OK' if answer == 'acknowledge' else 'ESC'} {sent.code}")
        is_repeated, before = answer in phone_page.answers, self._recorded()
        words = self.run(self.team.hears(request))
        recorded = self._recorded() - before
        assert recorded.keys() <= (set() if is_repeated else MAY_RECORD[answer]), words
        phone_page.answers.add(answer)
        if is_repeated:
            self.reached["refused: a repeat"] += 1
        else:
            self._judge_for_requests(pages, answer, "responder.answered" in recorded)
            self._judge_for_route(pages, answer, bool(recorded.keys() - {"responder.answered"}), words)
        self.settle()

    def _judge_for_requests(self, pages, answer, is_applied):
        requests = [self._request_of(each.escalation) for each in pages]
        open_requests = [each for each in requests if each and not each.is_answered and answer == "acknowledge"]
        assert is_applied == bool(open_requests)
        for request in open_requests:
            request.is_answered = True
            self.reached["a responder answers by phone"] += 1

    def _judge_for_route(self, pages, answer, is_applied, words):
        page = next((each for each in reversed(pages) if not each.escalation.is_request), None)
        if page is None:
            assert not is_applied, f"a responder's answer has changed the incident: {words}"
        elif why := self._why_late(page, answer):
            assert not is_applied, f"{page} was answered too late ({why}): {words}"
            self.reached[f"refused: {why}"] += 1
        elif is_applied:
            (self._note_acknowledged if answer == "acknowledge" else self._note_escalated)(page)
            self.reached[f"{page.contact.split()[1]}: {answer}"] += 1
            self.reached["an answer is applied in a trial"] += self.in_trial()
        else:
            assert not self._must_apply(page), f"{page} was answered in time: {words}"

    def _why_late(self, page, answer):
        """Return why an answer must change nothing, or an empty string if it may be applied."""
        escalation = page.escalation
        if self.interrupted_at.get(escalation.incident, page.queued_at) > page.queued_at:
            if escalation.incident in self.handovers:
                return "after a handover"
            return "after an end or a withdrawal"
        if any(self.rank(key) > RANK[page.severity] for key in self._waiting_alerts(escalation)):
            return "after a worse alert"
        alerts = [key for key in self.alerts_in(escalation.incident) if self.route(key) == escalation.route]
        unseen = [self.firing[key] for key in alerts if self.is_heard(key) and not self.firing[key].seen]
        if not unseen:
            return "nothing is waiting"
        if answer == "acknowledge" and all(each.outage_began_at > page.queued_at for each in unseen):
            return "after a recurrence"
        return (
            "" if escalation is self.escalation(escalation.incident, escalation.route) else "after a newer escalation"
        )

    def _must_apply(self, page):
        """Return whether an alert that a page was about still waits. If only later ones do, either result is safe."""
        waiting = self._waiting_alerts(page.escalation)
        alerts = self.paging_alerts(page.escalation.incident, page.escalation.route)
        is_last_page = page.person == "ivo" and all(self.rank(key) < RANK["high"] for key in waiting)
        is_known = any(self.firing[key].began_at <= page.queued_at for key in waiting)
        return is_known and not is_last_page and all(self.rank(key) <= RANK[page.severity] for key in alerts)

    def _note_acknowledged(self, page):
        alerts, route = self.alerts_in(page.escalation.incident), page.escalation.route
        heard = [key for key in alerts if self.is_heard(key)]
        is_whole = all(self.route(key) == route or self.firing[key].severity == "low" for key in heard)
        own = [key for key in heard if self.route(key) == route and self.firing[key].outage_began_at <= page.queued_at]
        for key in alerts:
            alert = self.firing[key]
            if is_whole and key not in heard:
                alert.seen = False
            alert.seen |= key in own and alert.began_at <= page.queued_at
            if alert.outage_began_at <= page.queued_at and self.is_covered(key, own):
                alert.acknowledged, alert.acknowledged_at = True, self.team.now

    def _note_escalated(self, page):
        for each in page.escalation.this_round(len(self.chain(page.escalation.route).steps)):
            each.is_escalated |= each.person == page.person

    def _answerable(self):
        """Return the texts and calls, newest first, that are about one incident and whose number is not locked."""
        now = self.team.now
        return [
            each
            for each in sorted(self.team.phone_pages, key=lambda each: each.position, reverse=True)
            if len({page.escalation.incident for page in each.pages}) == 1 and now - each.at < VALID_FOR
            if sum(now - at <= timedelta(hours=1) for at in self._wrong_codes[each.sent.to])
            < MAX_WRONG_CODES_IN_AN_HOUR
        ]

    def _current(self):
        """Return the texts and calls whose escalations still wait for an answer."""
        return [each for each in self._answerable() if self._is_waiting(each.pages[-1].escalation)]

    def _current_of_routes(self):
        return [each for each in self._current() if not each.pages[-1].escalation.is_request]

    def _is_waiting(self, escalation):
        if request := self._request_of(escalation):
            return request.is_waiting
        is_newest = escalation is self.escalation(escalation.incident, escalation.route)
        return is_newest and bool(self._waiting_alerts(escalation))

    def _request_of(self, escalation):
        request = self.requests.get(escalation.route)
        return request if request and request.incident == escalation.incident else None

    def _waiting_alerts(self, escalation):
        alerts = self.paging_alerts(escalation.incident, escalation.route)
        return [key for key in alerts if not self.firing[key].acknowledged]

    def _recorded(self):
        return Counter(self.runner.run(self.team.recorded()))
