"""Applies what Twilio reports about a page: a reply, a key press, or that the page did not arrive."""

from collections.abc import Iterable
from typing import NamedTuple

from ...domain.texts.messages import some_of
from ...paging.channels.twilio import ACKNOWLEDGE_KEY, ESCALATE_KEY, TwilioAccount
from ...paging.decisions.histories import paging_inputs
from ...paging.incident_text import page_of
from ...paging.replies.judging import AnsweredIncident, NotApplied
from ...paging.replies.mistakes import Mistakes
from ...paging.replies.outcomes import missed_reason, with_report
from ...paging.replies.reading import read_reply
from ...paging.replies.sent_pages import CODE_DIGITS, Answer, PagedIncident, SentPage
from ...paging.service import Notifications
from ...paging.tested_addresses import LastTest, record_channel_test
from ...store import Database, Unit, UnknownIncident
from ...store.manual_changes import NotPossible, append
from ...store.trial_mode import active_trial_mode
from ..assignment import take_in

_KEYS: dict[str, Answer] = {ACKNOWLEDGE_KEY: "acknowledge", ESCALATE_KEY: "escalate"}
_MAX_NAMES = 3
_HOW_TO_REPLY = (
    f"Nothing was changed. Reply with the {CODE_DIGITS}-digit code of one page to acknowledge it, "
    "or with ESC and the code to escalate."
)
_WRONG_CODE = "That code is wrong or has expired, so nothing was changed. Check the code, or use the link in the page."
_LOCKED = (
    "This number has sent too many wrong codes, so replies are ignored for up to an hour. Use the link in the page."
)
_NO_LONGER_VALID = "This page can no longer be answered from this number."
_REPEATED = "You have already sent this response, so nothing was changed."


class _Result(NamedTuple):
    is_applied: bool
    words: str


class PhoneAnswers:
    """Handles Twilio's requests. Each is checked and applied in one transaction, so an answer counts only once.

    The `account` of each method is the one that signed the request, as `signer` returns it.
    """

    def __init__(self, database: Database, notifications: Notifications) -> None:
        self._database = database
        self._routing, self._pages, self._ops = notifications.routing, notifications.sent_pages, notifications.page

    def signer(self, path: str, fields: Iterable[tuple[str, str]], signature: str) -> TwilioAccount | None:
        """Return the account that signed a request to this path under the configured URL, or None if none did."""
        form, base = tuple(fields), self._pages.base
        sid = dict(form).get("AccountSid")
        lines = (each.twilio for each in self._routing.channels.values() if each.twilio)
        accounts = {each.account for each in lines if base and each.account and each.account.sid == sid}
        return next((each for each in accounts if each.has_signed(base + path, form, signature)), None)

    async def text(self, account: TwilioAccount, number: str, body: str) -> str:
        """Apply a text message. Return the text to send back, which is empty for a number that nobody has."""
        reply, people = read_reply(body), self._people_at(account, number)
        if not people:
            return ""
        async with self._database.write(urgent=True) as unit:
            mistakes = await Mistakes.of(unit, self._database.seal(f"replies\0{number}".encode()), self._database.now())
            if mistakes.is_locked:
                return await mistakes.add(_LOCKED)
            if not reply.code or reply.answer is None:
                return await mistakes.add(_HOW_TO_REPLY)
            key = self._pages.key_of(reply.code)
            page = await self._page(unit, key, account, number)
            if page is None:
                return await mistakes.add(_WRONG_CODE, wrong_code=key)
            if reply.answer in page.answers:
                return await mistakes.add(_REPEATED)
            result = await self._answer(unit, page, reply.answer)
        link = page_of(self._ops, page.incidents[0].id) if len(page.incidents) == 1 else self._ops
        return result.words if result.is_applied else f"{result.words} {link}"

    async def key_press(self, account: TwilioAccount, page_key: str, number: str, digits: str) -> str | None:
        """Apply a key that was pressed during a call. Return what to say, or None if the key means nothing."""
        async with self._database.write(urgent=True) as unit:
            page = await self._page(unit, page_key, account, number)
            if page is None or not page.is_call:
                return _NO_LONGER_VALID
            if (answer := _KEYS.get(digits)) is None:
                return None
            return _REPEATED if answer in page.answers else (await self._answer(unit, page, answer)).words

    async def report(self, account: TwilioAccount, page_key: str, number: str, status: str, error: str = "") -> None:
        """Apply a delivery report, which has Twilio's status of the message or the call, and its error code."""
        async with self._database.write(urgent=True) as unit:
            if page := await self._page(unit, page_key, account, number):
                changed = await with_report(unit, page, number, status, error, self._database.now())
                if changed != page:
                    await self._pages.put(unit, changed)
                if changed != page and not page.incidents:
                    failed = LastTest.of_attempt(missed_reason(page, status, error), page.sent_at)
                    await record_channel_test(self._database, unit, self._routing, page.channel, failed)

    def _people_at(self, account: TwilioAccount, number: str) -> set[str]:
        """Return the people whom an account currently pages at a number."""
        channels = (each for each in self._routing.channels.values() if each.person)
        return {c.person for c in channels if c.twilio and c.twilio.account == account and number in c.twilio.numbers}

    async def _page(self, unit: Unit, key: str, account: TwilioAccount, number: str) -> SentPage | None:
        """Return a page if this account sent it to this number, and the number still belongs to the same person."""
        page = await self._pages.get(unit, key)
        if page is None or page.account != account.sid or number not in page.numbers:
            return None
        return page if page.person in self._people_at(account, number) else None

    async def _answer(self, unit: Unit, page: SentPage, answer: Answer) -> _Result:
        await self._pages.put(unit, page.updated({"answers": (*page.answers, answer)}))
        if not page.incidents:
            confirmed = LastTest(state="confirmed", at=page.sent_at)
            await record_channel_test(self._database, unit, self._routing, page.channel, confirmed)
            return _Result(True, f"The test worked. For a real page, this response would {answer} the incident.")
        results = [await self._apply(unit, page, each, answer) for each in page.incidents if each.is_named]
        if len(page.incidents) == 1:
            return results[0]
        applied, total = sum(each.is_applied for each in results), len(page.incidents)
        words = f"You have {answer}d {applied} of {total} incidents."
        return _Result(True, words) if applied == total else _Result(False, f"{words} Check the others online.")

    async def _apply(self, unit: Unit, page: SentPage, paged: PagedIncident, answer: Answer) -> _Result:
        now, how = self._database.now(), "a key press during a call" if page.is_call else "a reply to a text message"
        try:
            incident, history, known, silences, _ = await paging_inputs(unit, self._routing, paged.id, now)
            in_trial_mode = await active_trial_mode(unit, now) is not None
            answered = AnsweredIncident(
                paged, page.person, incident, history, known, self._routing, silences, now, in_trial_mode
            )
            apply = self._acknowledge if answer == "acknowledge" else self._escalate
            return _Result(True, await apply(unit, answered, f"{answer}d with {how}"))
        except NotApplied as refusal:
            return _Result(False, str(refusal))
        except (UnknownIncident, NotPossible):
            return _Result(False, "That incident has ended, so your response had no effect.")

    async def _acknowledge(self, unit: Unit, answered: AnsweredIncident, reason: str) -> str:
        share, others_remain = answered.to_acknowledge()
        person, paged = answered.person, answered.paged
        await take_in(self._database, unit, paged.id, person, person, reason, seen=paged.seen, share=share)
        if share.only_answers:
            return "You have joined the incident as a responder."
        if others_remain:
            return "You have acknowledged the alerts in that page. Other alerts of the incident are still escalating."
        return "You have acknowledged the incident, and its escalation has stopped."

    async def _escalate(self, unit: Unit, answered: AnsweredIncident, reason: str) -> str:
        known, names = answered.to_escalate()
        to = some_of(names, _MAX_NAMES)
        await unit.outbox.remember(answered.paged.id, known)
        await append(unit, answered.paged.id, "page.escalated", answered.person, {"to": to, "reason": reason})
        return f"You have escalated the incident to {to}."
