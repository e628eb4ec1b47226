"""Calls AWS from an event loop. Each call runs in a thread, uses a per-service client and raises typed errors."""

import asyncio
import functools
import logging
import os
import threading
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

import boto3  # type: ignore[import-untyped]
from botocore import credentials, xform_name  # type: ignore[import-untyped]
from botocore.auth import SigV4Auth, SigV4QueryAuth  # type: ignore[import-untyped]
from botocore.awsrequest import AWSRequest  # type: ignore[import-untyped]
from botocore.client import BaseClient  # type: ignore[import-untyped]
from botocore.config import Config  # type: ignore[import-untyped]
from botocore.exceptions import (  # type: ignore[import-untyped]
    BotoCoreError,
    ClientError,
    InvalidConfigError,
    NoCredentialsError,
)
from botocore.loaders import create_loader  # type: ignore[import-untyped]
from botocore.parsers import ResponseParserError  # type: ignore[import-untyped]
from botocore.session import Session  # type: ignore[import-untyped]
from pydantic import BaseModel, ValidationError

from incident_commander.core.base import Value
from incident_commander.core.utilities.network import find_proxy, find_trusted_bundle

from .account import AwsAccount
from .answers import AwsResponse, Pascal
from .backoff import add_jitter
from .errors import Throttled, convert_to_aws_error
from .streams import make_writable, read_response_streams, refuse_part

Parameters = Mapping[str, object]
Handlers = Mapping[str, Callable[..., None]]
_THIS_MACHINE = frozenset({"127.0.0.1", "::1", "localhost"})
SESSION_NAME = "incident-commander"
"""The usual name of a role's session. Trust policies may require it."""

log = logging.getLogger(__name__)
_get_shared_loader = functools.cache(create_loader)
"""A loader keeps the API models that it has read. They take some 50 MB, so all sessions share them."""


@dataclass(frozen=True, slots=True)
class AwsCallLimits:
    """The timeouts, retry limits and concurrency limit for AWS calls.

    Attributes:
        reads: The maximum number of attempts for a read-only call.
        writes: The maximum number of attempts for a write call. A write is retried only if AWS
            throttled it. A call that timed out may have succeeded, so a retry could apply the change twice.
        pause_seconds: The longest delay before a throttled write is retried. It doubles after each attempt.
        threads: The maximum number of concurrent calls.
    """

    connect_seconds: float = 3.0
    read_seconds: float = 20.0
    reads: int = 4
    writes: int = 4
    pause_seconds: float = 0.4
    threads: int = 16


class AwsIdentity(Value):
    """The identity that AWS reports for the credentials."""

    account: str
    arn: str


class ServiceEndpoint(Value):
    """The endpoint and region of a service.

    Attributes:
        source: The data source to record: `AWS` and the service name, or `loopback` for a local mock server.
    """

    source: str
    region: str


class Aws:
    """An asynchronous AWS client that uses one set of credentials in one region.

    Network access and credentials are not needed until the first call.

    Args:
        region: A region such as `eu-west-1`, or None to use the region of the environment or the profile.
        account: The account to access. If it has a role, that role is assumed.
        handlers: Functions that observe all calls, keyed by botocore event name.
        session_policy: A policy as JSON. If a role is assumed, the session has only the permissions that both allow.

    Attributes:
        session_name: The name under which a role is assumed, which CloudTrail shows.
        refused_session_name: The name that was asked for, if the role's trust policy has refused it.
    """

    def __init__(
        self,
        region: str | None = None,
        limits: AwsCallLimits | None = None,
        account: AwsAccount | None = None,
        handlers: Handlers | None = None,
        session_policy: str = "",
    ) -> None:
        self.session_name, self.refused_session_name = SESSION_NAME, ""
        self._session_policy = session_policy
        self._handlers = handlers or {}
        self._region = region
        self._account = account
        self._limits = limits or AwsCallLimits()
        self._threads = ThreadPoolExecutor(self._limits.threads, thread_name_prefix="aws")
        self._making = threading.Lock()
        self._session: boto3.Session | None = None
        self._clients: dict[tuple[str, int], BaseClient] = {}

    async def read[A: BaseModel](self, answer: type[A], service: str, operation: str, parameters: Parameters) -> A:
        """Make a read-only call, and retry it if AWS throttles it or does not respond.

        Args:
            answer: The type to parse the response as. Unknown keys are ignored.
            service, operation: The names that boto3 and AWS use, such as `ecs` and `DescribeServices`.

        Raises:
            AwsError: The call failed.
        """
        return await self._in_thread(
            service,
            operation,
            lambda: answer.model_validate(self._call(service, operation, parameters, self._limits.reads)),
            is_read=True,
        )

    async def read_all[A: BaseModel](self, answer: type[A], service: str, operation: str, parameters: Parameters) -> A:
        """Make a read-only call as `read` does, and merge all pages of the response."""
        return await self._in_thread(
            service, operation, lambda: answer.model_validate(self._pages(service, operation, parameters)), is_read=True
        )

    async def write(self, service: str, operation: str, parameters: Parameters) -> str:
        """Make a write call, and return the request ID. The call is retried only if it was throttled.

        Raises:
            AwsError: The call failed. `nothing_done` is true if it is certain that nothing was changed.
        """
        return (await self.write_and_read(AwsResponse, service, operation, parameters)).metadata.request_id

    async def write_and_read[A: BaseModel](
        self, answer: type[A], service: str, operation: str, parameters: Parameters
    ) -> A:
        """Make a write call as `write` does, and return its response."""
        pause = self._limits.pause_seconds
        attempts = 1
        while True:
            try:
                return await self._in_thread(
                    service, operation, lambda: answer.model_validate(self._call(service, operation, parameters, 1))
                )
            except Throttled:
                if attempts >= self._limits.writes:
                    raise
            await asyncio.sleep(add_jitter(pause))
            pause *= 2
            attempts += 1

    async def identity(self) -> AwsIdentity:
        """Return the identity of the credentials. This is a cheap way to check that AWS is usable.

        Raises:
            AwsError: AWS is not usable. The message gives the reason.
        """
        caller = await self.read(_Caller, "sts", "GetCallerIdentity", {})
        return AwsIdentity(account=caller.account, arn=caller.arn)

    async def identity_url(self, headers: Mapping[str, str]) -> str:
        """Return a presigned GetCallerIdentity URL for authenticating to EKS. The URL is valid only with `headers`.

        Raises:
            AwsError: There are no credentials.
        """

        def sign() -> str:
            meta = self._client("sts", self._limits.reads).meta
            url = f"{meta.endpoint_url}/?Action=GetCallerIdentity&Version=2011-06-15"
            request = AWSRequest("GET", url, dict(headers))
            own = self._session and self._session.get_credentials()
            if not isinstance(own, credentials.Credentials):
                raise NoCredentialsError
            region = "us-east-1" if meta.region_name == "aws-global" else meta.region_name
            SigV4QueryAuth(own.get_frozen_credentials(), "sts", region, expires=60).add_auth(request)
            return str(request.url)

        return await self._in_thread("sts", "GetCallerIdentity", sign)

    async def place(self, service: str) -> ServiceEndpoint:
        """Return the endpoint and region of a service, without making a network call.

        Raises:
            AwsError: No region is set, or the service is not known.
        """
        return await self._in_thread(
            service,
            "any call",
            lambda: ServiceEndpoint(
                source=self.source(service), region=self._client(service, self._limits.reads).meta.region_name
            ),
        )

    def source(self, service: str) -> str:
        """Return the data source to record for a service: AWS, or a local mock server."""
        return identify_endpoint_source(self._client(service, self._limits.reads).meta.endpoint_url, service)

    async def signature(self, service: str, method: str, url: str, body: bytes) -> dict[str, str]:
        """Return the SigV4 headers for an HTTP request that cannot be sent through the official AWS client.

        Raises:
            AwsError: There are no credentials, or they cannot be renewed.
        """

        def sign() -> dict[str, str]:
            with self._making:
                self._session = self._session or _call_checking_config(self._opened)
                found = self._session.get_credentials()
            if found is None:
                raise NoCredentialsError
            request = AWSRequest(method, url, data=body)
            SigV4Auth(found.get_frozen_credentials(), service, self._region).add_auth(request)
            return dict(request.headers)

        return await self._in_thread(service, "query", sign)

    def in_region(self, region: str) -> Aws:
        """Return a client with the same credentials and limits for another region. It must be closed separately."""
        return Aws(region, self._limits, self._account, self._handlers, self._session_policy)

    def with_session_policy(self, policy: str) -> Aws:
        """Return a client that assumes the same role with a session policy. It must be closed separately."""
        return Aws(self._region, self._limits, self._account, self._handlers, policy)

    def open_session(self, policy: str, name: str) -> Aws:
        """Return a client for a named session of the same role. It uses this client's threads, and closes with it."""
        session = self.with_session_policy(policy)
        session.session_name, session._threads = name, self._threads
        return session

    def close(self) -> None:
        """Shut down the thread pool. Calls in progress continue until they finish or time out."""
        self._threads.shutdown(wait=False, cancel_futures=True)

    async def _in_thread[T](self, service: str, operation: str, work: Callable[[], T], *, is_read: bool = False) -> T:
        try:
            return await asyncio.get_running_loop().run_in_executor(self._threads, work)
        except (BotoCoreError, ClientError, ResponseParserError, ValidationError) as error:
            raise convert_to_aws_error(error, service, operation, is_read=is_read) from error

    def _call(self, service: str, operation: str, parameters: Parameters, attempts: int) -> Parameters:
        method: Callable[..., Parameters] = getattr(self._client(service, attempts), xform_name(operation))
        return _call_checking_parser(lambda: read_response_streams(method(**parameters)))

    def _pages(self, service: str, operation: str, parameters: Parameters) -> Parameters:
        paginator = self._client(service, self._limits.reads).get_paginator(xform_name(operation))
        return _call_checking_parser(lambda: paginator.paginate(**parameters).build_full_result())

    def _client(self, service: str, attempts: int) -> BaseClient:
        """Return the cached client for a service and retry limit. Clients are thread-safe, but sessions are not."""
        with self._making:
            if self._session is None:
                self._session = _call_checking_config(self._opened)
            if (service, attempts) not in self._clients:
                session = self._session
                client = _call_checking_config(lambda: session.client(service, config=self._config(attempts)))
                for event, handler in self._handlers.items():
                    client.meta.events.register(event, handler)
                client.meta.events.register("after-call", refuse_part)
                client.meta.events.register("after-call", make_writable)
                self._clients[service, attempts] = client
            return self._clients[service, attempts]

    def _opened(self) -> boto3.Session:
        """Create a session with the process's own credentials, or with role credentials that renew automatically."""
        # ECS sets AWS_REGION in containers; the other official clients read it, boto3 does not.
        elsewhere = None if os.environ.get("AWS_DEFAULT_REGION") else os.environ.get("AWS_REGION") or None
        own = boto3.session.Session(region_name=self._region or elsewhere, botocore_session=_RoutingAwsSession())
        # A proxy would answer with its own instance's credentials, or not at all. Those of containers never use one.
        instance = own._session.get_component("credential_provider").get_provider("iam-role")
        instance._role_fetcher._session._proxy_config._proxies = {}
        if self._account is None or self._account.role is None:
            return own
        source = own.get_credentials()
        if source is None:
            raise NoCredentialsError
        asked: dict[str, str] = {}
        if self._account.external_id is not None:
            asked["ExternalId"] = self._account.external_id
        if self._session_policy:
            asked["Policy"] = self._session_policy
        role = self._account.role

        def assume_role(name: str) -> object:
            return credentials.AssumeRoleCredentialFetcher(
                client_creator=lambda service, **given: own.client(
                    service, config=self._config(self._limits.reads), **given
                ),
                source_credentials=source,
                role_arn=role,
                extra_args={**asked, "RoleSessionName": name},
            ).fetch_credentials()

        session = _RoutingAwsSession()
        session._credentials = credentials.DeferredRefreshableCredentials(
            refresh_using=lambda: self._open_named_session(assume_role), method="assume-role"
        )
        return boto3.session.Session(region_name=self._region, botocore_session=session)

    def _open_named_session[T](self, assume_role: Callable[[str], T]) -> T:
        """Assume the role under the session's name, or under the usual one if the role's trust policy requires that."""
        try:
            return assume_role(self.session_name)
        except ClientError as error:
            if self.session_name == SESSION_NAME or error.response.get("Error", {}).get("Code") != "AccessDenied":
                raise
        session = assume_role(SESSION_NAME)
        log.warning("session=<%s> | the role refuses this session name, so the usual one is used", self.session_name)
        self.refused_session_name, self.session_name = self.session_name, SESSION_NAME
        return session

    def _config(self, attempts: int) -> object:
        return Config(
            connect_timeout=self._limits.connect_seconds,
            read_timeout=self._limits.read_seconds,
            max_pool_connections=self._limits.threads,
            # Not "adaptive": after one throttle it would also delay the calls that fix the incident.
            retries={"mode": "standard", "total_max_attempts": attempts},
        )


def identify_endpoint_source(url: str, service: str) -> str:
    """Return the data source to record for an endpoint: AWS, or `loopback` for a local mock server."""
    return "loopback" if urlsplit(url).hostname in _THIS_MACHINE else f"AWS {service}"


def _call_checking_config[T](make: Callable[[], T]) -> T:
    """Call `make`, and raise InvalidConfigError if the environment or the profile has an invalid setting."""
    try:
        return make()
    except ValueError as error:
        raise InvalidConfigError(error_msg=str(error)) from error


def _call_checking_parser(ask: Callable[[], Parameters]) -> Parameters:
    """Call `ask`, and convert any failure in botocore's parsers to ResponseParserError."""
    try:
        return ask()
    except (ArithmeticError, AttributeError, KeyError, RuntimeError, TypeError, ValueError) as error:
        raise ResponseParserError(f"{type(error).__name__}: {error}") from error


class _RoutingAwsSession(Session):  # type: ignore[misc]
    """Gives the proxy and the trusted authorities to every client, including those that fetch credentials."""

    def __init__(self) -> None:
        super().__init__()
        self.lazy_register_component("data_loader", lambda: _get_shared_loader(self.get_config_variable("data_path")))

    def create_client(self, *arguments: object, **options: Any) -> BaseClient:  # noqa: ANN401 - they are passed on
        # A profile's own `ca_bundle` is the only authority for that profile, unless the variable overrides it.
        pinned = None if os.environ.get("AWS_CA_BUNDLE") else self.get_scoped_config().get("ca_bundle")
        options["verify"] = pinned or find_trusted_bundle()
        options["config"] = (options.get("config") or Config()).merge(Config(proxies={}))
        client = super().create_client(*arguments, **options)
        # The endpoint is known only now. botocore does not support SOCKS.
        if (proxy := find_proxy(client.meta.endpoint_url)) and proxy.startswith("http"):
            client.meta.config.proxies.update(http=proxy, https=proxy)
        return client


class _Caller(Pascal):
    account: str
    arn: str
