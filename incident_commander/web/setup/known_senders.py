"""Remembers the senders of alerts, which of them may do without a secret, and which are refused."""

import asyncio
import logging
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta

from pydantic import BaseModel
from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.access.alert_secret import AlertSecret
from incident_commander.core.entries import NotSaved
from incident_commander.core.health import SETUP_PATH, HealthRow
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import NoneIfDamaged, ValueKey
from incident_commander.core.store.manual_changes import record_settings_change
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.oncall.service import Notifications

SENDERS_PATH = f"{SETUP_PATH}#senders"
MAX_SENDERS = 100
"""How many senders are remembered of each kind: known, with credentials, and others. No kind can displace another."""
MAX_NAMED = 5
"""How many senders a notice or a health row lists."""
RETRY_TIME = timedelta(seconds=5)
"""How long a sender has to try again. Some, such as Amazon SNS, send their password only after a refusal."""
MAX_REFUSAL_AGE = timedelta(days=7)
"""How long a refusal is shown if its sender sends nothing more."""
REMINDER_INTERVAL = timedelta(hours=1)
"""The minimum time between two notices about one sender."""
MIN_NOTICES_APART = timedelta(minutes=10)
"""The minimum time between any two notices, however many senders are refused."""
MAX_CLOSING_SECONDS = 2.0
_NOT_KNOWN = "A sender that is not known and has no secret can only start alerts."
NEVER = datetime.fromtimestamp(0, UTC)


class KnownSender(BaseModel):
    """A program that sends to one endpoint from one address.

    Attributes:
        fingerprint: Identifies the valid secret of its last accepted request. It is empty if there was none.
        has_own_proof: Whether the endpoint checked a routing key, a topic or a token instead of a secret.
        is_known: Whether it may end alerts without credentials, unless secrets are required. Starting an unverified
            alert never makes a sender known.
        unverified_at: Its last request in which it could only start alerts. Such a request does not count as accepted.
        refused_since: The first refusal after `accepted_at`, or None if there was none.
    """

    program: str
    address: str
    endpoint: str
    fingerprint: str = ""
    has_own_proof: bool = False
    is_known: bool = False
    accepted_at: datetime = NEVER
    unverified_at: datetime = NEVER
    refused_since: datetime | None = None
    refused_at: datetime = NEVER
    notified_at: datetime = NEVER

    @property
    def key(self) -> str:
        return f"{self.program} {self.address} {self.endpoint}"

    @property
    def has_credentials(self) -> bool:
        """Whether its last accepted request had a secret or another proof."""
        return bool(self.fingerprint) or self.has_own_proof

    @property
    def is_unverified(self) -> bool:
        """Whether its last request could only start alerts."""
        return self.unverified_at > self.accepted_at and self.unverified_at >= self.refused_at

    @property
    def seen_at(self) -> datetime:
        """The time of its last request."""
        return max(self.accepted_at, self.unverified_at, self.refused_at)

    def is_refused(self, now: datetime) -> bool:
        """Return whether it was refused recently, and has not been accepted since."""
        return now - (self.refused_since or now) >= RETRY_TIME and now - self.refused_at < MAX_REFUSAL_AGE


_SENDERS = ValueKey("known senders", dict[str, NoneIfDamaged[KnownSender]])


class KnownSenders:
    """Notes requests in memory, so that alerts never wait for it. `sync` shares them with the other workers."""

    def __init__(self, database: Database, secret: AlertSecret, notifications: Notifications, public_url: str) -> None:
        self._database, self._notifications, self._public_url = database, notifications, public_url
        self.secret = secret
        self._stored: dict[str, KnownSender] = {}
        self._unsaved: dict[str, KnownSender] = {}
        self._lock = asyncio.Lock()

    async def load(self) -> None:
        """Read the senders and the secret that any worker has saved."""
        async with self._database.read(urgent=True) as unit:
            self._stored = await _read_senders(unit)
        await self.secret.load()

    def list_senders(self) -> list[KnownSender]:
        """Return the senders as of the last `sync`."""
        return list(self._stored.values())

    def is_known(self, sender: KnownSender) -> bool:
        """Return whether a program at an address may end alerts without credentials, at any endpoint."""
        return any(listed.is_known for listed in _list_at_same_place(self._stored, sender))

    def note_accepted(self, sender: KnownSender) -> None:
        """Remember a sender whose whole request was allowed, and end its refusal."""
        accepted = {"accepted_at": self._database.now(), "is_known": not sender.has_credentials}
        self._note(sender.model_copy(update=accepted))

    def note_unverified(self, sender: KnownSender, *, is_refused: bool) -> None:
        """Remember a sender that may only start alerts, and whether it has tried to do more."""
        now = self._database.now()
        refusal = {"refused_since": now, "refused_at": now} if is_refused else {}
        self._note(sender.model_copy(update={"unverified_at": now, **refusal}))

    def note_refused(self, sender: KnownSender, tokens: Iterable[bytes]) -> None:
        """Note a refusal if the sender is known, or has a known sender's secret. A stranger leaves no trace."""
        fingerprints = {self.secret.compute_fingerprint(token) for token in tokens if token}
        senders, now = self._stored | self._unsaved, self._database.now()
        if sender.key in senders or any(known.fingerprint in fingerprints for known in senders.values()):
            self._note(sender.model_copy(update={"refused_since": now, "refused_at": now}))

    async def sync(self) -> None:
        """Save what this worker has noted, read what the others have, and notify the admins if that is due."""
        async with self._lock:
            await self.load()
            noted, now = dict(self._unsaved), self._database.now()
            if noted or _list_unreported(self._stored, now):
                await self._save(noted.values(), now)
                self._unsaved = {key: sender for key, sender in self._unsaved.items() if sender is not noted.get(key)}
        if any(now - sender.refused_at <= RETRY_TIME for sender in self._stored.values()):
            self._database.activity.wake()  # so that the notice is sent on time

    async def close(self) -> None:
        """Save the last requests, because the next start may have settings that refuse their senders."""
        try:
            if self._unsaved:
                await asyncio.wait_for(self.sync(), MAX_CLOSING_SECONDS)
        except (SQLAlchemyError, OSError) as error:
            logging.getLogger(__name__).warning("The latest senders were not saved: %s", type(error).__name__)

    async def mark_as_known(self, by: str, key: str) -> None:
        """Let a listed sender end alerts without credentials, unless secrets are required."""
        async with self._lock, self._database.write() as unit:
            senders = await _read_senders(unit)
            if key not in senders:
                raise NotSaved("This sender is no longer listed. It is listed again after its next request.")
            chosen = senders[key]
            for sender in _list_at_same_place(senders, chosen):
                accepted = {"is_known": True, "accepted_at": self._database.now(), "refused_since": None}
                senders[sender.key] = sender.model_copy(update={**accepted, "fingerprint": "", "has_own_proof": False})
            await unit.values.put(_SENDERS, dict[str, KnownSender | None](senders))
            await record_settings_change(unit, by, f"marked {chosen.program} as a known sender of {chosen.endpoint}")
        self._stored = senders

    async def forget(self, by: str, key: str) -> None:
        """Treat a sender as a stranger until it is accepted again."""
        async with self._lock, self._database.write() as unit:
            self._unsaved.pop(key, None)
            self._stored = await _read_senders(unit)
            if sender := self._stored.pop(key, None):
                await unit.values.put(_SENDERS, dict[str, KnownSender | None](self._stored))
                change = f"removed {sender.program} from the known senders of {sender.endpoint}"
                await record_settings_change(unit, by, change)

    def build_health_rows(self) -> tuple[HealthRow, ...]:
        """Return a row if a known sender is refused. It has no addresses, because visitors may read it."""
        now = self._database.now()
        refused = [sender for sender in self._stored.values() if sender.is_refused(now)]
        if shut_out := [sender for sender in refused if not sender.is_unverified]:
            detail = (
                f"Requests from {_list_programs(shut_out)} used to be accepted and are now refused, so their alerts "
                "page nobody."
            )
            return (HealthRow(name="alert senders", state="down", detail=detail, link=SENDERS_PATH),)
        if refused:
            detail = f"Resolutions, heartbeats or changes from {_list_programs(refused)} are refused. {_NOT_KNOWN}"
            return (HealthRow(name="alert senders", state="degraded", detail=detail, link=SENDERS_PATH),)
        return ()

    def _note(self, sender: KnownSender) -> None:
        _merge_sender(self._unsaved, sender)
        self._database.activity.wake()

    async def _save(self, noted: Iterable[KnownSender], now: datetime) -> None:
        async with self._database.write() as unit:
            senders = await _read_senders(unit)
            for sender in noted:
                _merge_sender(senders, sender)
            if unreported := _list_unreported(senders, now):
                await self._notify_admins(unit, unreported)
                senders |= {sender.key: sender.model_copy(update={"notified_at": now}) for sender in unreported}
            await unit.values.put(_SENDERS, dict[str, KnownSender | None](senders))
        self._stored = senders
        if unreported:
            self._notifications.courier.wake()

    async def _notify_admins(self, unit: Unit, senders: list[KnownSender]) -> None:
        advice = (
            f"An admin can correct this in Setup: {self._public_url}{SENDERS_PATH}\n"
            "You get this message at most once an hour for each sender."
        )
        if shut_out := [sender for sender in senders if not sender.is_unverified]:
            body = (
                f"Requests from {_list_places(shut_out)} used to be accepted, but their credentials can no longer be "
                f"verified. Nobody is paged for their alerts, so check your monitoring tool. {advice}"
            )
            await self._notifications.warn_admins(unit, "Alerts are being refused", body)
        if unverified := [sender for sender in senders if sender.is_unverified]:
            places = _list_places(unverified)
            body = f"Resolutions, heartbeats or changes from {places} were refused. {_NOT_KNOWN} {advice}"
            await self._notifications.warn_admins(unit, "An unknown sender was refused", body)


async def _read_senders(unit: Unit) -> dict[str, KnownSender]:
    return {key: sender for key, sender in (await unit.values.get(_SENDERS) or {}).items() if sender}


def _list_at_same_place(senders: dict[str, KnownSender], one: KnownSender) -> list[KnownSender]:
    return [sender for sender in senders.values() if (sender.program, sender.address) == (one.program, one.address)]


def _list_programs(senders: Iterable[KnownSender]) -> str:
    return format_shortened_list(sorted({sender.program for sender in senders}), MAX_NAMED)


def _list_places(senders: Iterable[KnownSender]) -> str:
    names = [f"{sender.program} at {sender.address} ({sender.endpoint})" for sender in senders]
    return format_shortened_list(names, MAX_NAMED)


def _classify_sender(sender: KnownSender) -> str:
    if sender.is_known:
        return "known"
    return "credentials" if sender.has_credentials else "other"


def _list_unreported(senders: dict[str, KnownSender], now: datetime) -> list[KnownSender]:
    """Return the senders about which a notice is due. A notice is repeated only after another refusal."""
    if any(now - sender.notified_at < MIN_NOTICES_APART for sender in senders.values()):
        return []
    refused = (sender for sender in senders.values() if sender.is_refused(now))
    return [sender for sender in refused if sender.notified_at < min(sender.refused_at, now - REMINDER_INTERVAL)]


def _merge_sender(senders: dict[str, KnownSender], new: KnownSender) -> None:
    """Combine what is known about a sender, in whichever order the workers report it, and apply MAX_SENDERS."""
    old = senders.get(new.key, new)
    latest = new if new.accepted_at > old.accepted_at else old
    refusals = (old.refused_since, old.refused_at, new.refused_since, new.refused_at)
    senders[new.key] = latest.model_copy(
        update={
            "refused_since": min((at for at in refusals if at and at > latest.accepted_at), default=None),
            "refused_at": max(old.refused_at, new.refused_at),
            "notified_at": old.notified_at,
            "unverified_at": max(old.unverified_at, new.unverified_at),
            "is_known": old.is_known or new.is_known,
        }
    )
    kind = _classify_sender(senders[new.key])
    alike = [sender for sender in senders.values() if _classify_sender(sender) == kind]
    if len(alike) > MAX_SENDERS:
        # A sender that was never accepted goes first, so that a revoked secret cannot displace the real senders.
        del senders[min(alike, key=lambda sender: (sender.accepted_at, sender.notified_at, sender.seen_at)).key]
