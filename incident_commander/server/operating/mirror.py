"""Copies each event of the ledger to a DynamoDB table, and compares the copy with the ledger.

The table's keys are the numbers `series` and `sequence`. The comparison detects whether the database was replaced with
an older copy, or rewritten by somebody who has the ledger key. Neither change can be detected from the database alone.
"""

import gzip
from bisect import bisect_right
from collections.abc import Mapping, Sequence
from operator import attrgetter

from pydantic import AliasPath, BaseModel, Field

from incident_commander.core.aws.sdk import Aws, Pascal
from incident_commander.core.base import encode_canonical_json
from incident_commander.core.event import Event
from incident_commander.core.store import Database
from incident_commander.core.store.chain import ArchivedRange

PERMISSIONS = ("dynamodb:PutItem", "dynamodb:Query")
PAGE = 500
MAX_EVENT_BYTES = 390_000
"""The size limit for a compressed event, below DynamoDB's 400 KB. For a larger event, only the hash is copied."""


class MirrorDiffers(Exception):
    """The ledger and its mirror have different histories."""

    def __init__(self, sequence: int, difference: str) -> None:
        super().__init__(
            f"event {sequence} {difference}; if the database was restored on purpose, raise IC_LEDGER_MIRROR_SERIES"
        )
        self.sequence = sequence


class _Copy(BaseModel):
    sequence: int = Field(validation_alias=AliasPath("sequence", "N"))
    hash: str = Field(validation_alias=AliasPath("hash", "S"))


class _Copies(Pascal):
    items: tuple[_Copy, ...]


class LedgerMirror:
    """One copy of the ledger, stored as a series in a DynamoDB table. Its methods raise AwsError and MirrorDiffers."""

    def __init__(self, aws: Aws, database: Database, table: str, series: int) -> None:
        self._aws, self._database, self._table = aws, database, table
        self._series = {"N": str(series)}
        self._gaps: list[ArchivedRange] = []

    async def copy(self) -> None:
        """Copy the new events in order, so that any worker can resume from the last copied event."""
        newest = await self._query(0, ScanIndexForward=False, Limit=1)
        last = newest[0].sequence if newest else 0
        if newest:
            await self._compare(newest, last - 1)
        while True:
            async with self._database.read() as unit:
                events = await unit.ledger.after(last, PAGE)
            for event in events:
                await self._put(event)
                last = event.sequence
            if len(events) < PAGE:
                return

    async def verify(self) -> int:
        """Compare the hash of each copied event with the ledger, and return the number of the last copied event."""
        last = 0
        while copies := await self._query(last, Limit=PAGE):
            await self._compare(copies, last)
            last = copies[-1].sequence
        return last

    async def _compare(self, copies: Sequence[_Copy], after: int) -> None:
        copied = {each.sequence: each.hash for each in copies}
        async with self._database.read() as unit:
            events = await unit.ledger.after(after, len(copies))
            stored = {event.sequence: event.hash for event in events if event.sequence <= copies[-1].sequence}
            # Each archived incident has a record, so reading them all takes seconds.
            if not all(map(self._is_archived, copied.keys() - stored.keys())):
                records = await unit.ledger.archives(after)
                self._gaps = sorted(gap for record in records for gap in record.gaps)
        for sequence in sorted(stored.keys() | copied.keys()):
            if sequence not in copied:
                raise MirrorDiffers(sequence, "is missing from the mirror")
            if sequence not in stored:
                if not self._is_archived(sequence):
                    raise MirrorDiffers(sequence, "is in the mirror, but not in the database")
            elif stored[sequence] != copied[sequence]:
                raise MirrorDiffers(sequence, "differs from its copy in the mirror")

    def _is_archived(self, sequence: int) -> bool:
        """Return whether an event lies in one of the gaps that were last read."""
        place = bisect_right(self._gaps, sequence, key=attrgetter("first"))
        return place > 0 and sequence <= self._gaps[place - 1].last

    async def _query(self, after: int, **options: object) -> tuple[_Copy, ...]:
        query = {
            "TableName": self._table,
            "ConsistentRead": True,
            "KeyConditionExpression": "#series = :series AND #sequence > :after",
            "ProjectionExpression": "#sequence, #hash",
            "ExpressionAttributeNames": {"#series": "series", "#sequence": "sequence", "#hash": "hash"},
            "ExpressionAttributeValues": {":series": self._series, ":after": {"N": str(after)}},
        }
        return (await self._aws.read(_Copies, "dynamodb", "Query", query | options)).items

    async def _put(self, event: Event) -> None:
        item: dict[str, Mapping[str, object]] = {
            "series": self._series,
            "sequence": {"N": str(event.sequence)},
            "hash": {"S": event.hash},
            "incident_id": {"S": event.incident_id},
            "kind": {"S": event.kind},
        }
        content = gzip.compress(encode_canonical_json(event.model_dump(mode="json", exclude={"hash"})), 6)
        if len(content) <= MAX_EVENT_BYTES:
            item["event"] = {"B": content}
        once = {"ConditionExpression": "attribute_not_exists(#hash)", "ExpressionAttributeNames": {"#hash": "hash"}}
        await self._aws.write("dynamodb", "PutItem", {"TableName": self._table, "Item": item, **once})
