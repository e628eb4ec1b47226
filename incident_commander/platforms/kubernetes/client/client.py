"""Sends requests to one cluster, and handles credential renewal, timeouts, pagination and errors."""

import asyncio
import time
from collections.abc import Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from typing import TYPE_CHECKING
from urllib.parse import quote, urlsplit

from pydantic import BaseModel, JsonValue, ValidationError

from incident_commander.core.kubernetes import Object

from .answers import AccessReview, ApiResourceList, ApiStatus, Groups, ObjectPage
from .clusters_file import ClusterSettings
from .errors import KubeError
from .rights import ACCESS_REVIEW_PATH, NOT_NAMESPACED, format_rbac_rule, get_api_version

if TYPE_CHECKING:
    from .transport import KubernetesTransport


PAGE = 500
_THREADS = 16
_LOGIN_GRACE_SECONDS = 2.0
"""The extra time allowed for a login.

This lets the login plugin time out first, which gives a more precise error message.
"""
_PAUSES_SECONDS = (0.0, 0.5, 2.0)
"""The delay before each attempt to send a request, when the server is throttling requests."""


class Kube:
    """A client for one cluster. It does not connect until the first request. Every request may raise KubeError."""

    def __init__(self, name: str, cluster: ClusterSettings) -> None:
        self.name = name
        self.cluster = cluster
        self._threads = ThreadPoolExecutor(_THREADS, thread_name_prefix="kubernetes")
        self._connecting = asyncio.Lock()
        self._transport: KubernetesTransport | None = None
        self._renew_at = 0.0
        self._failure: tuple[float, KubeError] | None = None
        self._versions: dict[str, str] = {}

    @property
    def source(self) -> str:
        """The name that is recorded as the source of this cluster's data."""
        local = self._transport and urlsplit(self._transport.connection.host).hostname in ("127.0.0.1", "localhost")
        return f"{'loopback ' if local else ''}Kubernetes {self.name}"

    @property
    def ignored(self) -> Sequence[str]:
        """A message for each kubeconfig field that is ignored. The list is empty until the first request."""
        return self._transport.connection.ignored if self._transport else ()

    async def get[T: Object](self, kind: type[T], resource: str, namespace: str, name: str) -> T:
        """Fetch one object by name."""
        return self.parse_body(kind, await self.request("get", resource, namespace, name))

    async def fetch_list[T: Object](self, kind: type[T], resource: str, namespace: str, **query: str) -> ObjectPage[T]:
        """Fetch all pages of a list. If the list expires before its last page, retry once from the first page."""
        try:
            return await self._pages(kind, resource, namespace, query)
        except KubeError as error:
            if error.status != 410:
                raise
        return await self._pages(kind, resource, namespace, query)

    async def discover(self, resources: Collection[str]) -> dict[str, bool]:
        """Return the custom resources among these that the cluster serves, and whether each one is namespaced.

        Afterwards, requests accept their names, such as `nodepools.karpenter.sh`.
        """
        wanted, served = {each.partition(".")[2] for each in resources}, dict[str, bool]()
        groups = self.parse_body(Groups, await self._answer("/apis", "get the API groups", "")).groups
        for group, version in ((g.name, v.group_version) for g in groups if g.name in wanted for v in g.versions):
            for each in self.parse_body(
                ApiResourceList, await self._answer(f"/apis/{version}", f"get {version}", "")
            ).resources:
                if (name := f"{each.name}.{group}") in resources and name not in served:
                    served[name], self._versions[name] = each.namespaced, version
        return served

    async def is_allowed(self, verb: str, resource: str, namespace: str = "") -> bool:
        """Return whether the credentials have a right, as `kubectl auth can-i` does, without using the right.

        Args:
            resource: The resource with its API group, such as `deployments.apps`.
            namespace: The namespace, or an empty string for all namespaces.
        """
        plural, _, group = resource.partition(".")
        right: JsonValue = {"verb": verb, "resource": plural, "group": group, "namespace": namespace}
        question: JsonValue = {"spec": {"resourceAttributes": right}}
        grant = "allow access reviews for authenticated users"
        body = await self._answer(ACCESS_REVIEW_PATH, "create an access review", "", grant, patch=question)
        return self.parse_body(AccessReview, body).status.allowed

    async def request(
        self,
        verb: str,
        resource: str,
        namespace: str,
        name: str = "",
        query: Mapping[str, str] | None = None,
        patch: JsonValue = None,
    ) -> bytes:
        """Send a request and return the response body.

        The request is retried only if it is certain that the server did not execute it.

        Args:
            verb, resource: The names that an RBAC role uses, such as `get` and `pods/log`.
            namespace: The namespace, or an empty string for all namespaces.
        """
        namespace = "" if resource in NOT_NAMESPACED else namespace
        where = f"in namespace {namespace}" if namespace else "cluster-wide"
        what = " ".join(filter(None, (verb, resource, name, where)))
        path = _path(self._versions.get(resource) or get_api_version(resource), resource, namespace, name)
        grant = f"grant {format_rbac_rule(verb, resource)} {where}; `doctor --kubernetes` prints the role"
        return await self._answer(path, what, resource, grant, query, patch)

    async def _answer(
        self,
        path: str,
        what: str,
        resource: str,
        grant: str = "allow API discovery for authenticated users",
        query: Mapping[str, str] | None = None,
        patch: JsonValue = None,
    ) -> bytes:
        """Return the body of the response. `what` begins with the verb, and `grant` is the remedy for a denial."""
        verb, what = what.partition(" ")[0], f"Kubernetes {self.name}: {what}"
        try:
            await self._connected(None)  # a login has its own time limit, so that it is named as the cause
            async with asyncio.timeout(self.cluster.timeout_seconds):
                status, body = await self._sent(path, query or {}, patch)
        except TimeoutError as error:
            raise KubeError(
                f"{what} got no answer within {self.cluster.timeout_seconds:g} s",
                "check the API server, or raise the cluster's timeout_seconds",
                nothing_done=False,
            ) from error
        except KubeError as error:
            self._renew_at = 0.0
            reason = f"Kubernetes {self.name}: {error.reason}"
            raise KubeError(reason, error.remedy, nothing_done=error.nothing_done) from error
        if status < 300:
            return body
        if status == 401:
            remedy = (await self._connected(None)).connection.if_rejected
            raise KubeError(f"Kubernetes {self.name}: the credentials have expired or are not accepted", remedy, status)
        said = _message(body)
        remedy = "check the API server" if status >= 500 or status == 429 else "check the object with kubectl"
        denied = ""
        if "system:anonymous" in said:
            remedy = "no credentials were sent; check the kubeconfig's user"
            self._renew_at = 0.0
        elif status == 403 and "cannot impersonate " in said:
            remedy = "allow the kubeconfig's user to impersonate, or remove `as` and `as-groups` from it"
        elif status == 403 and f"cannot {verb} " in said:
            denied, remedy = resource, grant
        raise KubeError(
            f"{what} failed with {status}: {said}", remedy, status, nothing_done=status < 500, denied=denied
        )

    def parse_body[M: BaseModel](self, kind: type[M], body: bytes) -> M:
        """Parse a response body as the given type."""
        try:
            return kind.model_validate_json(body)
        except ValidationError as error:
            first = error.errors()[0]
            reason = f"Kubernetes {self.name}: unreadable answer: {'.'.join(map(str, first['loc']))} {first['msg']}"
            raise KubeError(reason, "check that the address is an API server's") from None  # it quotes the answer

    def close(self) -> None:
        """Close all connections. Requests in progress continue until they finish or time out."""
        self._threads.shutdown(wait=False, cancel_futures=True)
        if self._transport is not None:
            self._transport.close()

    async def _pages[T: Object](
        self, kind: type[T], resource: str, namespace: str, query: Mapping[str, str]
    ) -> ObjectPage[T]:
        items: list[T] = []
        asked = {**query, "limit": str(PAGE)}
        while True:
            body = await self.request("list", resource, namespace, query=asked)
            page: ObjectPage[T] = self.parse_body(ObjectPage[kind], body)  # type: ignore[valid-type]
            items += page.items
            if not page.metadata.next:
                return page.model_copy(update={"items": items})
            asked["continue"] = page.metadata.next

    async def _sent(self, path: str, query: Mapping[str, str], patch: JsonValue) -> tuple[int, bytes]:
        rejected = None
        for pause in _PAUSES_SECONDS:
            await asyncio.sleep(pause)
            transport = await self._connected(rejected)
            status, body = await asyncio.get_running_loop().run_in_executor(
                self._threads, transport.send, path, query, patch, self.cluster.timeout_seconds + 1
            )
            if status == 401 and rejected is None:
                rejected = transport
            elif status != 429:
                break
        return status, body

    async def _connected(self, rejected: KubernetesTransport | None) -> KubernetesTransport:
        asked_at = time.monotonic()
        async with self._connecting:
            if self._transport is None or self._transport is rejected or time.monotonic() >= self._renew_at:
                await asyncio.to_thread(import_module, "kubernetes")  # slow enough to stall alerts
                from .credentials import load_cluster_connection
                from .transport import KubernetesTransport

                if self._failure is not None and self._failure[0] > asked_at:
                    raise self._failure[1]  # those who waited for the lock share one attempt
                try:
                    async with asyncio.timeout(self.cluster.timeout_seconds + _LOGIN_GRACE_SECONDS):
                        configuration = await load_cluster_connection(self.cluster)
                except TimeoutError:
                    late = KubeError("the login did not finish in time", "check the identity provider and the network")
                    self._failure = time.monotonic(), late
                    raise late from None
                except KubeError as error:
                    self._failure = time.monotonic(), error
                    raise
                if self._transport is not None:
                    self._transport.close()
                self._transport = KubernetesTransport(configuration, _THREADS)
                self._renew_at = time.monotonic() + configuration.lasts_seconds
            return self._transport


def _path(version: str, resource: str, namespace: str, name: str) -> str:
    plural, _, subresource = resource.partition(".")[0].partition("/")
    inside = namespace and f"namespaces/{namespace}"
    parts = ("/apis" if "/" in version else "/api", version, inside, plural, quote(name, safe=""), subresource)
    return "/".join(filter(None, parts))


def _message(body: bytes) -> str:
    try:
        return ApiStatus.model_validate_json(body).message
    except ValidationError:
        return "the answer is not an API server's"
