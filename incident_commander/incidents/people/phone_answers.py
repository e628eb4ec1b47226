"""Applies what Twilio reports about a page: a reply, a key press, or that the page did not arrive."""

from collections.abc import Iterable
from typing import NamedTuple

from incident_commander.core.access.rights import Forbidden
from incident_commander.core.oncall.phone_numbers import is_same_number
from incident_commander.core.store import Database, Unit, UnknownIncident
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.oncall.channels.twilio import (
    ACKNOWLEDGE_KEY,
    ESCALATE_KEY,
    TwilioAccount,
    TwilioLine,
    compute_address_key,
    find_number,
)
from incident_commander.oncall.channels.twilio_errors import DeliveryReport
from incident_commander.oncall.decisions.histories import load_paging_inputs
from incident_commander.oncall.decisions.teams import Responder
from incident_commander.oncall.incident_text import build_incident_url
from incident_commander.oncall.replies.judging import AnsweredIncident, NotApplied
from incident_commander.oncall.replies.mistakes import Mistakes
from incident_commander.oncall.replies.outcomes import apply_delivery_report
from incident_commander.oncall.replies.parsing import Subscription, read_reply, read_subscription
from incident_commander.oncall.replies.sent_pages import Answer, PagedIncident, SentPage, read_time_key
from incident_commander.oncall.service import Notifications
from incident_commander.oncall.tested_addresses import LastTest, record_channel_test

from .assignment import take_in

_KEYS: dict[str, Answer] = {ACKNOWLEDGE_KEY: "acknowledge", ESCALATE_KEY: "escalate"}
_MAX_NAMES = 3
_HOW_TO_REPLY = (
    "Nothing was changed. To acknowledge a page, send the code alone, without other words. "
    "To escalate it, send ESC and the code."
)
_OPTED_IN = "You will get pages by text message again."
_WRONG_CODE = "That code is wrong or has expired, so nothing was changed. Check the code, or use the link in the page."
_LOCKED = (
    "This number has sent too many wrong codes, so replies are ignored for up to an hour. Use the link in the page."
)
_NO_LONGER_VALID = "This page can no longer be answered from this number."
_REPEATED = "You have already sent this response, so nothing was changed."


class Phones(NamedTuple):
    """The two ends of a text message or a call, as Twilio writes them."""

    person: str
    twilio: str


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
        self._health = notifications.phone_health

    def signer(self, path: str, fields: Iterable[tuple[str, str]], signature: str) -> TwilioAccount | None:
        """Return the account that signed a request to this path under the configured URL, or None if none did."""
        form, base = tuple(fields), self._pages.base
        sid = dict(form).get("AccountSid")
        lines = (each.twilio for each in self._routing.channels.values() if each.twilio)
        accounts = {each.account for each in lines if base and each.account and each.account.sid == sid}
        return next((each for each in accounts if each.has_signed(base + path, form, signature)), None)

    async def text(self, account: TwilioAccount, phones: Phones, body: str, opt_out_type: str = "") -> str:
        """Apply a text message. Return the text to send back, which is empty for a number that nobody has.

        Args:
            opt_out_type: How Twilio has understood a keyword that the account has added to the usual ones.
        """
        if subscription := read_subscription(body, opt_out_type):
            has_opted_in = await self._change_subscription(account, phones, subscription)
            if subscription == "stop":
                return ""  # Twilio confirms it, and would block our answer
            if has_opted_in:
                return _OPTED_IN
        return await self._reply(account, phones.person, body)

    async def _change_subscription(self, account: TwilioAccount, phones: Phones, subscription: Subscription) -> bool:
        """Store an opt-out or an opt-in. Return whether an opt-out has ended."""
        lines, has_opted_in = self._find_lines(account, phones, is_call=False), False
        if not lines:
            return False
        async with self._database.write(urgent=True) as unit:
            for line in lines:
                if subscription == "stop":
                    await self._health.note_opt_out(unit, line, phones.person, self._database.now())
                elif await self._health.note_opt_in(unit, line, phones.person, self._database.now()):
                    has_opted_in = True
        return has_opted_in

    async def _reply(self, account: TwilioAccount, number: str, body: str) -> str:
        if not (people := self._people_at(account, number)):
            return ""
        reply, sender = read_reply(body, *self._split_names(people)), f"replies\0{compute_address_key(number)}"
        async with self._database.write(urgent=True) as unit:
            mistakes = await Mistakes.of(unit, self._database.seal(sender.encode()), self._database.now())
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
            result = await self._answer(unit, page, number, reply.answer)
        link = build_incident_url(self._ops, page.incidents[0].id) if len(page.incidents) == 1 else self._ops
        return result.words if result.is_applied else f"{result.words} {link}"

    async def key_press(self, account: TwilioAccount, page_key: str, number: str, digits: str) -> str | None:
        """Apply a key that was pressed during a call. Return what to say, or None if the key means nothing."""
        async with self._database.write(urgent=True) as unit:
            page = await self._page(unit, page_key, account, number)
            if page is None or not page.is_call:
                return _NO_LONGER_VALID
            if (answer := _KEYS.get(digits)) is None:
                return None
            return _REPEATED if answer in page.answers else (await self._answer(unit, page, number, answer)).words

    async def report(self, account: TwilioAccount, key: str, phones: Phones, report: DeliveryReport) -> None:
        """Apply a delivery report to the health of its channel, and to its page if the message was one."""
        if not (report.outcome or report.has_arrived):
            return
        async with self._database.write(urgent=True) as unit:
            page = await self._sent_page(unit, key, account, phones.person)
            sent_at = page.sent_at if page else read_time_key(key)
            if sent_at is None or (page and page.answers):  # an answer has already shown that the page arrived
                return
            for line in self._find_lines(account, phones, is_call=report.is_call):
                await self._health.note_report(unit, line, phones.person, report, sent_at)
            if page and self._is_still_paged(page, account, phones.person):
                await self._apply_report(unit, page, find_number(page.numbers, phones.person) or "", report)

    async def _apply_report(self, unit: Unit, page: SentPage, number: str, report: DeliveryReport) -> None:
        changed = await apply_delivery_report(unit, page, number, report, self._database.now())
        if changed != page:
            await self._pages.put(unit, changed)
        if page.incidents:
            return
        if changed != page:
            failed = LastTest.of_attempt(report.reason, page.sent_at)
            await record_channel_test(self._database, unit, self._routing, page.channel, failed)
        elif report.has_arrived and not page.missed:
            delivered = LastTest.of_delivery(page.sent_at)
            await record_channel_test(self._database, unit, self._routing, page.channel, delivered)

    def _find_channels(self, account: TwilioAccount, number: str) -> list[tuple[str, TwilioLine]]:
        """Return the person and the line of each channel through which an account currently pages a number."""
        lines = ((channel.person, channel.twilio) for channel in self._routing.channels.values() if channel.twilio)
        return [
            (person, line) for person, line in lines if line.account == account and find_number(line.numbers, number)
        ]

    def _find_lines(self, account: TwilioAccount, phones: Phones, *, is_call: bool) -> list[TwilioLine]:
        """Return the lines between two phones. A messaging service may use another of its numbers than a line's."""
        lines = [line for _, line in self._find_channels(account, phones.person) if line.is_call == is_call]
        return [line for line in lines if is_same_number(line.sender, phones.twilio.rpartition(":")[2])] or lines

    def _people_at(self, account: TwilioAccount, number: str) -> set[str]:
        """Return the people whom an account currently pages at a number."""
        return {person for person, _ in self._find_channels(account, number) if person}

    def _split_names(self, people: set[str]) -> tuple[list[str], list[str]]:
        """Return all names of these people, and all names of their colleagues."""
        own, others = list(people), list[str]()
        for name, person in self._routing.file.people.items() if self._routing.file else ():
            (own if name in people else others).extend((name, person.account, *person.names))
        return own, others

    async def _sent_page(self, unit: Unit, key: str, account: TwilioAccount, number: str) -> SentPage | None:
        """Return a page if this account sent it to this number."""
        page = await self._pages.get(unit, key)
        return page if page and page.account == account.sid and find_number(page.numbers, number) else None

    def _is_still_paged(self, page: SentPage, account: TwilioAccount, number: str) -> bool:
        return any(person == page.person for person, _ in self._find_channels(account, number))

    async def _page(self, unit: Unit, key: str, account: TwilioAccount, number: str) -> SentPage | None:
        """Return a page if this account sent it to this number, and the number still belongs to the same person."""
        page = await self._sent_page(unit, key, account, number)
        return page if page and page.person in self._people_at(account, number) else None

    async def _answer(self, unit: Unit, page: SentPage, number: str, answer: Answer) -> _Result:
        await self._pages.put(unit, page.updated({"answers": (*page.answers, answer)}))
        if (channel := self._routing.channels.get(page.channel)) and channel.twilio:
            await self._health.note_arrival(unit, channel.twilio, number, page.sent_at)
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
            incident, history, known, silences, _ = await load_paging_inputs(unit, self._routing, paged.id, now)
            in_trial_mode = await load_active_trial_mode(unit, now) is not None
            responder = Responder.recognise_person(self._routing, page.person)
            answered = AnsweredIncident(
                paged, responder, incident, history, known, self._routing, silences, now, in_trial_mode
            )
            apply = self._acknowledge if answer == "acknowledge" else self._escalate
            return _Result(True, await apply(unit, answered, f"{answer}d with {how}"))
        except NotApplied as refusal:
            return _Result(False, str(refusal))
        except Forbidden as refusal:
            return _Result(False, f"Nothing was changed, because {refusal}.")
        except UnknownIncident, NotPossible:
            return _Result(False, "That incident has ended, so your response had no effect.")

    async def _acknowledge(self, unit: Unit, answered: AnsweredIncident, reason: str) -> str:
        share, others_remain = answered.to_acknowledge()
        person, paged = answered.routing.directory.identify(answered.person), answered.paged
        await take_in(self._database, unit, paged.id, person, person, reason, seen=paged.seen, share=share)
        if share.only_answers:
            return "You have joined the incident as a responder."
        if others_remain:
            return "You have acknowledged the alerts in that page. Other alerts of the incident are still escalating."
        return "You have acknowledged the incident, and its escalation has stopped."

    async def _escalate(self, unit: Unit, answered: AnsweredIncident, reason: str) -> str:
        known, names = answered.to_escalate()
        to = format_shortened_list(names, _MAX_NAMES)
        await unit.outbox.remember(answered.paged.id, known)
        await record_manual_change(
            unit, answered.paged.id, "page.escalated", answered.person, {"to": to, "reason": reason}
        )
        return f"You have escalated the incident to {to}."
