"""Reads sampled traces and the service graph from X-Ray."""

import asyncio
import time
from collections.abc import Callable, Sequence

from pydantic import Field

from incident_commander.core.aws.sdk import AwsError, Pascal
from incident_commander.core.base import ServiceName
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, Incomplete, Service, ServiceKind, Span, Window, convert_epoch_to_utc

from .minutes import WindowReader
from .names import AwsServiceNames
from .place import AccountRegion
from .segments import convert_xray_segments

LATEST_SECONDS = 15 * 60
"""The number of seconds at the end of the window that are treated as the incident. Earlier traces are the baseline."""
MAX_SUMMARIES = 300
"""The maximum number of trace summaries that are listed for each kind of trace."""
FAILING, LATEST, EARLIER = 30, 25, 25
"""The numbers of failed, recent and earlier traces to read."""
GRAPH_SECONDS = 30 * 60
"""The time span of the service graph."""

_A_BATCH = 5
_FAILING = "fault = true OR error = true OR throttle = true"
_KINDS: tuple[tuple[str, ServiceKind], ...] = (
    ("AWS::ApiGateway", "edge"),
    ("AWS::CloudFront", "edge"),
    ("AWS::ElasticLoadBalancing", "edge"),
    ("AWS::DynamoDB", "database"),
    ("AWS::RDS", "database"),
    ("Database::", "database"),
    ("AWS::ElastiCache", "cache"),
    ("AWS::SQS", "queue"),
    ("AWS::SNS", "queue"),
    ("AWS::Kinesis", "queue"),
    ("AWS::Events", "queue"),
    ("AWS::S3", "storage"),
    ("AWS::Lambda", "api"),
    ("AWS::ECS", "api"),
    ("AWS::EKS", "api"),
    ("AWS::EC2", "api"),
    ("AWS::ElasticBeanstalk", "api"),
    ("AWS::AppRunner", "api"),
)


class XRayTraces(WindowReader[tuple[Span, ...]]):
    """Reads the X-Ray traces of one account and region. Implements `TracesPort`."""

    async def traces(self, window: Window) -> tuple[Span, ...]:
        """Return sampled spans from a window. If some cannot be read, the result is incomplete and lists the gaps.

        Raises:
            SourceUnavailable: Nothing could be read.
        """
        return await self._read_window(window)

    async def sample(self, window: Window) -> None:
        """Read one batch of traces, to test the calls. Raises AwsError."""
        if ids := await self._summaries(int(window.start.timestamp()), int(window.end.timestamp()), _A_BATCH):
            await self._traces(ids)

    async def _read(self, start: int, end: int) -> tuple[Span, ...]:
        latest = max(start, end - LATEST_SECONDS)
        try:
            source = await self._place.source("xray")
            failing, going_on, before = await asyncio.gather(
                self._summaries(latest, end, FAILING, _FAILING),
                self._summaries(latest, end, LATEST),
                self._summaries(start, latest, EARLIER),
            )
        except AwsError as error:
            raise SourceUnavailable(self._place.gap("traces", error)) from error
        ids = list(dict.fromkeys((*failing, *going_on, *before)))
        names = (await self._inventory.inventory()).names
        gaps: list[Gap] = []
        spans: list[Span] = []
        unreadable, failed = 0, 0
        for answer in await asyncio.gather(
            *(self._traces(ids[first : first + _A_BATCH]) for first in range(0, len(ids), _A_BATCH)),
            return_exceptions=True,
        ):
            if isinstance(answer, AwsError):
                gaps.append(self._place.gap("traces", answer))
                failed += 1
            elif isinstance(answer, BaseException):
                raise answer
            else:
                for trace in answer:
                    documents = [segment.document for segment in trace.segments]
                    found, lost = await asyncio.to_thread(convert_xray_segments, trace.id, documents, names, source)
                    spans += found
                    unreadable += lost
        if unreadable:
            reason = f"{self._place.name}: {unreadable} X-Ray segments cannot be read"
            gaps.append(Gap(signal="traces", reason=reason, remedy="check the application that sends them"))
        inside = sorted((s for s in spans if start <= s.start.timestamp() < end), key=lambda span: span.start)
        if not inside and failed:
            raise SourceUnavailable(*dict.fromkeys(gaps))
        return Incomplete(inside, dict.fromkeys(gaps)) if gaps else tuple(inside)

    async def _summaries(self, start: int, end: int, most: int, only: str = "") -> Sequence[str]:
        """Return the IDs of up to `most` traces, sampled evenly from those listed for a time span."""
        if end <= start:
            return ()
        asked: dict[str, object] = {
            "StartTime": convert_epoch_to_utc(start),
            "EndTime": convert_epoch_to_utc(end),
            "TimeRangeType": "Event",
            "Sampling": not only,
            "PaginationConfig": {"MaxItems": MAX_SUMMARIES},
        }
        if only:
            asked["FilterExpression"] = only
        found = (await self._place.read_all(_Summaries, "xray", "GetTraceSummaries", asked)).trace_summaries
        step = max(1, -(-len(found) // most))
        return [each.id for each in found[::step]]

    async def _traces(self, ids: Sequence[str]) -> tuple[_Trace, ...]:
        return (await self._place.read_all(_Traces, "xray", "BatchGetTraces", {"TraceIds": list(ids)})).traces


class ServiceGraph:
    """The recent service graph of X-Ray, for one account and region."""

    def __init__(self, place: AccountRegion, now: Callable[[], float] = time.time) -> None:
        self._place = place
        self._now = now

    async def read(
        self, names: AwsServiceNames
    ) -> tuple[tuple[Service, ...], tuple[tuple[ServiceName, ServiceName], ...]]:
        """Return the services and the calls between them.

        Raises:
            AwsError: The service graph cannot be read.
        """
        end = int(self._now())
        asked = {"StartTime": convert_epoch_to_utc(end - GRAPH_SECONDS), "EndTime": convert_epoch_to_utc(end)}
        nodes = (await self._place.read_all(_Graph, "xray", "GetServiceGraph", asked)).services
        named = {node.reference_id: names.of(node.name) for node in nodes if node.name and node.type != "client"}
        kinds: dict[ServiceName, ServiceKind] = {}
        for node in nodes:
            if node.reference_id in named:
                kind: ServiceKind = next((kind for start, kind in _KINDS if node.type.startswith(start)), "unknown")
                if kinds.get(named[node.reference_id], "unknown") == "unknown":
                    kinds[named[node.reference_id]] = kind
        calls = dict.fromkeys(
            (named[node.reference_id], named[edge.reference_id])
            for node in nodes
            for edge in node.edges
            if node.reference_id in named and edge.reference_id in named
        )
        return (
            tuple(Service(name=name, kind=kind) for name, kind in kinds.items()),
            tuple((caller, callee) for caller, callee in calls if caller != callee),
        )


class _Summary(Pascal):
    id: str


class _Summaries(Pascal):
    trace_summaries: tuple[_Summary, ...] = ()


class _Document(Pascal):
    document: str = ""


class _Trace(Pascal):
    id: str = ""
    segments: tuple[_Document, ...] = ()


class _Traces(Pascal):
    traces: tuple[_Trace, ...] = ()


class _Edge(Pascal):
    reference_id: int = -1


class _Node(Pascal):
    reference_id: int = -1
    name: str = ""
    type: str = ""
    edges: tuple[_Edge, ...] = Field(default=())


class _Graph(Pascal):
    services: tuple[_Node, ...] = ()
