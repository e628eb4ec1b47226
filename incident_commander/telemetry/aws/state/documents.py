"""Makes the calls of `kinds.toml` within a budget, and keeps AWS's answers about each resource."""

import asyncio
import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from pydantic import JsonValue, RootModel
from pydantic_core import to_jsonable_python

from ....aws import AwsError, Denied, NotFound
from ....domain.account import Edit
from ....domain.account_fields import settings_in
from ....domain.base import JsonObject, utc_now
from ....domain.telemetry import Gap, Signal
from ..place import Place
from .expressions import Expressions
from .kinds import Kind, Read

MOST = 3000
"""The maximum number of resources of each kind that are listed."""
_REREAD = timedelta(minutes=15)
"""The age at which the inventory reads a resource's details again."""
_REMEMBERED = timedelta(hours=24)
"""How long the earlier value of a setting is kept."""
LISTING_SECONDS = 100.0
"""The time limit for listing all resources of one type."""
_AT_ONCE = 8


@dataclass(frozen=True, slots=True)
class Part:
    """The answer to one read of a resource, with the parameters that were asked and the time."""

    asked: JsonValue
    value: JsonValue
    at: datetime


@dataclass(frozen=True, slots=True)
class Entry:
    """What AWS said about one resource. It may contain secrets, so it never leaves this package.

    Attributes:
        item: The resource as it was listed at the time `at`.
        edits: The changes between our readings, oldest first.
        is_listed: Whether AWS listed it. If not, it is known only because another resource refers to it.
    """

    kind: Kind
    item: JsonObject
    at: datetime
    parts: Mapping[str, Part] = field(default_factory=dict)
    edits: tuple[Edit, ...] = ()
    is_listed: bool = False
    is_current: bool = False
    is_missing: bool = False

    @property
    def document(self) -> JsonObject:
        """The document over which the expressions of its kind are evaluated."""
        return self.item | {name: part.value for name, part in self.parts.items()}


class Calls:
    """One round of calls. The same call is made only once, and failures are collected in `failed`.

    Args:
        budget: The maximum number of calls that describe single resources.
    """

    def __init__(self, place: Place, expressions: Expressions, budget: int) -> None:
        self._place, self._expressions, self.left = place, expressions, budget
        self._made: dict[tuple[str, str], asyncio.Task[JsonObject]] = {}
        self._turns: dict[str, asyncio.Semaphore] = {}
        self.failed: dict[str, AwsError] = {}
        self.truncated: list[str] = []

    async def listed(self, kind: Kind) -> list[JsonObject]:
        """Return the resources of a kind. Raises AwsError."""
        value: JsonValue = {}
        for read in kind.listing:
            asked = self._asked(read, value)
            answers = await asyncio.gather(*(self._answer(read, each) for each in asked))
            if any(answer.get("NextToken") for answer in answers):
                self.truncated.append(kind.noun)
            value = self._kept(read, asked, answers)
        return self._expressions.objects("@", value)

    async def described(self, entry: Entry, *, is_regular: bool) -> Entry:
        """Return an entry with the answers to its reads. A read that fails or exceeds the budget leaves its old answer.

        Args:
            is_regular: Whether to make only the reads of the inventory, and only those that are due.
        """
        now = utc_now()
        new = entry
        is_complete = True
        reads = [each for each in entry.kind.reads if each.regular or not is_regular]
        for read in reads:
            asked = self._asked(read, new.document)
            if _is_up_to_date(new.parts.get(read.into), read, asked, now, is_regular=is_regular):
                continue
            answers = await self._answers_within_budget(read, asked)
            if answers is None:
                is_complete = is_complete and not _proves_existence(read)
                continue
            value = self._kept(read, asked, [each or {} for each in answers])
            if _shows_missing(read, answers, value):
                return replace(new, is_current=not is_regular, is_missing=True)
            new = _with_part(new, read, Part(list(asked), value, now))
        new = replace(new, is_current=is_complete and not is_regular, is_missing=False)
        return with_edits(entry, new, self._expressions)

    def due_since(self, entry: Entry, never: datetime) -> datetime | None:
        """Return when the oldest detail that the inventory should read again was read, or None if none is due."""
        now, times = utc_now(), []
        for read in (each for each in entry.kind.reads if each.regular and each.call not in self.failed):
            old = entry.parts.get(read.into)
            if old is None or (read.lasting and old.asked != self._asked(read, entry.document)):
                return never
            times += [old.at] if not read.lasting and now - old.at >= _REREAD else []
        return min(times, default=None)

    def gaps(self, signal: Signal) -> list[Gap]:
        """Return the failures as gaps. All missing permissions are named in one gap."""
        denied = [each for each in self.failed.values() if isinstance(each, Denied)]
        others = {type(each): each for each in self.failed.values() if not isinstance(each, Denied)}
        found = [self._place.gap(signal, error, "some resources") for error in others.values()]
        return [*([self._place.denial(signal, denied)] if denied else ()), *found]

    async def _answers_within_budget(self, read: Read, asked: list[JsonObject]) -> list[JsonObject | None] | None:
        """Return the answer to each request, with None for "not found". Return None if the read fails or is skipped."""
        new_calls = sum((read.call, json.dumps(each, sort_keys=True)) not in self._made for each in asked)
        if new_calls > self.left or isinstance(self.failed.get(read.call), Denied):
            return None
        self.left -= new_calls
        results = await asyncio.gather(*(self._answer(read, each) for each in asked), return_exceptions=True)
        answers: list[JsonObject | None] = []
        for result in results:
            if isinstance(result, NotFound):
                answers.append(None)
            elif isinstance(result, AwsError):
                self.failed.setdefault(read.call, result)
                return None
            elif isinstance(result, BaseException):
                raise result
            else:
                answers.append(result)
        return answers

    def _asked(self, read: Read, document: JsonValue) -> list[JsonObject]:
        asked = self._expressions.objects(read.ask, document)
        return [each for each in asked if all(value not in (None, [], "") for value in each.values())]

    def _kept(self, read: Read, asked: list[JsonObject], answers: list[JsonObject]) -> JsonValue:
        kept = [self._expressions.value(read.keep, a | b) if b else [] for a, b in zip(asked, answers, strict=True)]
        if kept and all(isinstance(each, list) for each in kept):
            return [item for each in kept if isinstance(each, list) for item in each]
        return next((each for each in kept if each), None)

    def _answer(self, read: Read, asked: JsonObject) -> asyncio.Task[JsonObject]:
        key = read.call, json.dumps(asked, sort_keys=True)
        if key not in self._made:
            self._made[key] = asyncio.ensure_future(self._call(read, asked))
        return self._made[key]

    async def _call(self, read: Read, asked: JsonObject) -> JsonObject:
        service, _, operation = read.call.partition(":")
        async with self._turns.setdefault(service, asyncio.Semaphore(_AT_ONCE)):
            if read.paged:
                sizes = {"MaxItems": MOST, **({"PageSize": read.page} if read.page else {})}
                paged = {**asked, "PaginationConfig": sizes}
                answer = await self._place.read_all(_AnyResponse, service, operation, paged, LISTING_SECONDS)
            else:
                answer = await self._place.read(_AnyResponse, service, operation, asked)
        found: JsonObject = to_jsonable_python(answer.root, bytes_mode="base64")
        return found


def _is_up_to_date(part: Part | None, read: Read, asked: list[JsonObject], now: datetime, *, is_regular: bool) -> bool:
    """Return whether the stored answer to a read can be used instead of asking again."""
    if part is None or part.asked != asked:
        return False
    return read.lasting or (is_regular and now - part.at < _REREAD)


def _proves_existence(read: Read) -> bool:
    """Return whether a read shows that the resource exists. A read without `into` returns the resource itself."""
    return read.exists or not read.into


def _shows_missing(read: Read, answers: list[JsonObject | None], value: JsonValue) -> bool:
    """Return whether the answers to a read, of which `value` was kept, show that the resource does not exist."""
    if not answers:
        return False
    if None in answers and _proves_existence(read):
        return True
    return not read.into and not value


def _with_part(entry: Entry, read: Read, part: Part) -> Entry:
    """Return an entry with the answer to a read, either as one of its parts or as the resource itself."""
    if read.into:
        return replace(entry, parts={**entry.parts, read.into: part})
    if isinstance(part.value, dict):
        return replace(entry, item=part.value, at=part.at)
    return entry


def with_edits(old: Entry, new: Entry, expressions: Expressions) -> Entry:
    """Return the newer reading of a resource, with the settings that differ from the older one added to its edits."""
    if old.kind.settings == "null" or (old.item == new.item and old.parts == new.parts):
        return new
    # A part that is read for the first time is no change.
    before = old.item | {name: old.parts.get(name, part).value for name, part in new.parts.items()}
    changed = [part.at for name, part in old.parts.items() if part.value != new.parts.get(name, part).value]
    since = min(changed, default=old.at)
    found = differences(*(expressions.value(old.kind.settings, each) for each in (before, new.document)))
    kept = (each for each in old.edits if each.at and new.at - each.at < _REMEMBERED)
    times = {"at": since, "is_exact": False, "seen_at": max((new.at, *(part.at for part in new.parts.values())))}
    return replace(new, edits=(*kept, *(each.updated(times) for each in found)))


def differences(before: JsonValue, after: JsonValue) -> list[Edit]:
    """Return the settings that differ between two documents. Secret values are compared, but not shown."""
    old, new = settings_in(before, with_secrets=True), settings_in(after, with_secrets=True)
    names = [name for name in old | new if old.get(name, "") != new.get(name, "")]
    old, new = (settings_in(before), settings_in(after)) if names else (old, new)
    return [Edit(setting=name, before=old.get(name, ""), after=new.get(name, "")) for name in names]


class _AnyResponse(RootModel[dict[str, object]]):
    """Any answer."""
