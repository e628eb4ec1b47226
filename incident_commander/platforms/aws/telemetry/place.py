"""Calls AWS in one account and region, with limits on time and concurrency, and a circuit breaker for each service."""

import asyncio
import json
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager

from pydantic import BaseModel

from incident_commander.core.aws.permission import IamStatement, Where, build_iam_policy
from incident_commander.core.aws.sdk import (
    Aws,
    AwsAccount,
    AwsCallLimits,
    AwsError,
    BadAnswer,
    Denied,
    NoAnswer,
    NoCredentials,
    ServerFault,
    Throttled,
    Unreachable,
)
from incident_commander.core.ports import RAISE_LIMIT
from incident_commander.core.telemetry import Gap, Signal
from incident_commander.core.utilities.breaker import Breaker, BreakerOpen
from incident_commander.telemetry.ttl_cache import CachedClient

from ..resource_types import list_resource_reads
from .write_events import WriteEventReader

LIMITS = AwsCallLimits(connect_seconds=3.0, read_seconds=10.0, reads=3, threads=64)
CALL_SECONDS = 12.0
"""The time limit for a call, including retries. A timeout counts as a failure in the service's circuit breaker."""
PAGES_SECONDS = 25.0
"""The time limit for reading all pages of a response."""

_MAX_CONCURRENT_CALLS = 50
_MAX_CONCURRENT_BY_OPERATION: Mapping[str, int] = {
    "cloudtrail:LookupEvents": 1,
    "logs:FilterLogEvents": 3,
    "logs:StartQuery": 4,
    "xray:BatchGetTraces": 4,
    "cloudwatch:GetMetricData": 5,
    "cloudwatch:ListMetrics": 10,
    "cloudformation:DescribeStackResources": 4,
    "ecs:DescribeTaskDefinition": 8,
    "ecs:ListTasks": 8,
    "pi:GetResourceMetrics": 5,
    "route53:ListResourceRecordSets": 2,
}
"""The concurrency limits for operations with a low AWS quota. LookupEvents, for example, allows two calls a second."""
_PERMISSIONS: Mapping[str, str] = {
    "efs": "elasticfilesystem",
    "elbv2": "elasticloadbalancing",
    "resourcegroupstaggingapi": "tag",
}
"""Maps a service's name in the official AWS client to its IAM prefix, for services where the two differ."""
_ACTIONS: Mapping[str, str] = {read.call: read.actions[0] for read in list_resource_reads() if read.actions}
"""The IAM action of each call for which a type of resource states one."""


def derive_iam_action(call: str) -> str:
    """Return the IAM action that allows a read-only call, which is written as `service:Operation`."""
    if call in _ACTIONS:
        return _ACTIONS[call]
    service, colon, operation = call.partition(":")
    is_gateway = service.startswith("apigateway")
    return "apigateway:GET" if is_gateway else f"{_PERMISSIONS.get(service, service)}{colon}{operation}"


class AccountRegion(CachedClient):
    """One AWS account in one region.

    Args:
        account: The account, or None for the account of the process's own credentials.
        aws: The client to use, or None to create one. `close` closes the client.
    """

    def __init__(
        self,
        account: AwsAccount | None,
        region: str,
        aws: Aws | None = None,
        call_seconds: float = CALL_SECONDS,
        new_breaker: Callable[[], Breaker] = Breaker,
    ) -> None:
        super().__init__()
        self._expected = account
        self.region = region
        self._aws = aws or Aws(region, LIMITS, account)
        self._call_seconds = call_seconds
        self._new_breaker = new_breaker
        self._breakers: dict[str, Breaker] = {}
        self._places: dict[str, asyncio.Semaphore] = {}
        self._proving = asyncio.Lock()
        self._account = ""
        self._sources: dict[str, str] = {}
        self.write_events = WriteEventReader()
        self._home: AccountRegion | None = None

    def home(self) -> AccountRegion:
        """Return the same account in the region of its global services, such as IAM. That may be this place."""
        region = Where(region=self.region).home_region
        if region != self.region and self._home is None:
            self._home = self._in_region(region)
        return self._home or self

    def _in_region(self, region: str) -> AccountRegion:
        return AccountRegion(self._expected, region, self._aws.in_region(region), self._call_seconds)

    @property
    def stated_account(self) -> AwsAccount | None:
        """The account as the resources file states it, or None for that of the process's own credentials."""
        return self._expected

    @property
    def has_role(self) -> bool:
        """Whether the account is read through a role."""
        return self._expected is not None and self._expected.role is not None

    @contextmanager
    def limited_to(self, actions: Sequence[str]) -> Iterator[AccountRegion]:
        """Yield this place with circuit breakers of its own. If it has a role, that is limited to some IAM actions."""
        if not self.has_role:
            yield AccountRegion(self._expected, self.region, self._aws, self._call_seconds)
            return
        policy = build_iam_policy([IamStatement(sid="Only", actions=tuple(actions))])
        with closing(self._aws.with_session_policy(json.dumps(policy, separators=(",", ":")))) as aws:
            yield AccountRegion(self._expected, self.region, aws, self._call_seconds)

    @property
    def name(self) -> str:
        """A display name that consists of the account ID, if it is known, and the region."""
        account = self._account or (self._expected.id if self._expected is not None else "")
        return f"{account}, {self.region}" if account else self.region

    async def read[A: BaseModel](
        self, answer: type[A], service: str, operation: str, parameters: Mapping[str, object]
    ) -> A:
        """Call a read-only operation.

        Raises:
            AwsError: The call failed, or it was skipped because the service's circuit breaker is open.
        """
        return await self._bounded(
            service, operation, lambda: self._aws.read(answer, service, operation, parameters), self._call_seconds
        )

    async def read_all[A: BaseModel](
        self,
        answer: type[A],
        service: str,
        operation: str,
        parameters: Mapping[str, object],
        seconds: float = PAGES_SECONDS,
    ) -> A:
        """Call a read-only operation and merge all pages. Pass `PaginationConfig` to limit the number of results.

        Raises:
            AwsError: The call failed, or it was skipped because the service's circuit breaker is open.
        """
        seconds *= self._call_seconds / CALL_SECONDS
        return await self._bounded(
            service, operation, lambda: self._aws.read_all(answer, service, operation, parameters), seconds
        )

    async def account(self) -> str:
        """Return the account ID, which is verified on the first call.

        Raises:
            AwsError: The ID cannot be read, or it differs from the ID in the resources file.
        """
        async with self._proving:
            if not self._account:
                identity = await self._bounded("sts", "GetCallerIdentity", self._aws.identity, self._call_seconds)
                if self._expected is not None and identity.account != self._expected.id:
                    raise NoCredentials(
                        "sts:GetCallerIdentity",
                        "",
                        f"the credentials are for account {identity.account} ({identity.arn}), but the resources file "
                        f"says {self._expected.id}; use the right credentials or a role, or correct the file",
                    )
                self._account = identity.account
            return self._account

    async def source(self, service: str) -> str:
        """Return the name to record as the source of a service's data.

        The name says whether the data came from AWS or from a mock server, and includes the account and region.
        """
        if service not in self._sources:
            account = await self.account()
            who = (await asyncio.to_thread(self._aws.source, service)).removesuffix(f" {service}")
            self._sources[service] = f"{who} {service} ({account}, {self.region})"
        return self._sources[service]

    def gap(self, signal: Signal, error: AwsError, what: str = "") -> Gap:
        """Convert an error to a gap, which says what data is missing and how to fix that.

        Args:
            what: A description of the data that could not be read. If it is empty, only the error is quoted.
        """
        reason = f"{what} of {self.name}: {error}" if what else f"{self.name}: {error}"
        return Gap(signal=signal, reason=reason[:600], remedy=self._remedy(error))

    def denial(self, signal: Signal, errors: Iterable[Denied]) -> Gap:
        """Return one gap that names the missing permissions of several calls."""
        actions = ", ".join(sorted({derive_iam_action(each.permission) for each in errors}))
        return Gap(
            signal=signal,
            reason=f"{self.name}: the state of some resources was not read, because permissions are missing",
            remedy=f"allow {actions} to these credentials; `incident-commander doctor --iam` prints the whole policy",
        )

    def _remedy(self, error: AwsError) -> str:
        if isinstance(error, Denied):
            return f"allow {derive_iam_action(error.permission)} to these credentials ({self.name})"
        if isinstance(error, NoCredentials):
            return "provide AWS credentials through the environment, a profile or a role"
        if isinstance(error, Throttled):
            return f"read fewer accounts and regions, or {RAISE_LIMIT}"
        if isinstance(error, Unreachable | NoAnswer | ServerFault | BadAnswer):
            return "check the network, the service's status and AWS_ENDPOINT_URL"
        return "check the resource named in the error"

    async def _bounded[A: BaseModel](
        self, service: str, operation: str, work: Callable[[], Awaitable[A]], seconds: float
    ) -> A:
        call = f"{service}:{operation}"
        breaker = self._breakers.setdefault(service, self._new_breaker())
        places = self._places.setdefault(
            call, asyncio.Semaphore(_MAX_CONCURRENT_BY_OPERATION.get(call, _MAX_CONCURRENT_CALLS))
        )
        async with places:
            try:
                breaker.enter()
                async with asyncio.timeout(seconds):
                    found = await work()
            except BreakerOpen as rest:
                raise Unreachable(call, "", f"{call} was not called: {rest}") from rest
            except TimeoutError as error:
                breaker.record_failure(f"{service} gave no answer within {seconds:g} s")
                raise NoAnswer(call, "", f"{call} gave no answer within {seconds:g} s") from error
            except (Unreachable, NoAnswer) as error:
                breaker.record_failure(f"{service} was unreachable a moment ago")
                raise error
            except AwsError:
                breaker.record_success()
                raise
        breaker.record_success()
        return found

    def close(self) -> None:
        """Cancel running reads and stop the client's threads."""
        self._close_caches()
        self._aws.close()
        if self._home is not None:
            self._home.close()
