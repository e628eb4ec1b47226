"""Makes a model's calls in one account and region, with no more permissions than the called service needs."""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from pydantic import RootModel

from incident_commander.core.aws.lookups.calls import ListedCall, listed_calls, service_of
from incident_commander.core.aws.lookups.ports import CallBudget, LookupFailed, MetricQuery, MetricsFound
from incident_commander.core.aws.lookups.requests import check_scope
from incident_commander.core.aws.lookups.results import Findings
from incident_commander.core.aws.sdk import AwsError, Denied, NotFound
from incident_commander.core.base import JsonObject

from ..place import Place
from .documents import Record
from .metrics import ACTIONS, metrics_matching
from .permissions import OPTION, actions_of
from .records import findings_in
from .redaction import safe_text

_Response = RootModel[dict[str, object]]


class AccountLookups:
    """Implements `AwsLookupsPort`."""

    def __init__(self, place: Place) -> None:
        self._place = place

    @property
    def region(self) -> str:
        """The region that is read."""
        return self._place.region

    async def account(self) -> str:
        """Return the ID of the account."""
        try:
            return await self._place.account()
        except AwsError as error:
            raise LookupFailed(safe_text(str(error))) from error

    def home(self) -> "AccountLookups":
        """Return the same account in the region of its global services."""
        return AccountLookups(self._place.home())

    async def call(self, name: str, parameters: JsonObject, budget: CallBudget) -> Findings:
        """Make a listed call, and return its allowed fields."""
        listed, account = listed_calls(), await self.account()
        check_scope(parameters, account)
        call = listed.calls[name]
        try:
            with self._session(actions_of(service_of(name)), budget) as place:
                pages = await _pages(place, name, _completed(parameters, call, account), budget)
        except NotFound as error:
            # A bare status can come from a proxy, and says nothing about the resource.
            if not error.code or error.code.isdecimal():
                raise LookupFailed(_own_words(error)) from error
            return Findings(missing=_own_words(error).replace("was refused with", "answered", 1))
        except Denied as error:
            raise LookupFailed(_denial(name, error)) from error
        except AwsError as error:
            raise LookupFailed(_own_words(error)) from error
        return await asyncio.to_thread(findings_in, pages, call, parameters)

    async def metrics(self, query: MetricQuery, budget: CallBudget) -> MetricsFound:
        """Return the metrics that match a query. CloudWatch returns those of linked accounts only on request."""
        try:
            with self._session(ACTIONS, budget) as place:
                return await metrics_matching(place, query, budget)
        except AwsError as error:
            raise LookupFailed(safe_text(str(error))) from error

    @contextmanager
    def _session(self, actions: Sequence[str], budget: CallBudget) -> Iterator[Place]:
        if self._place.has_role:
            budget.spend()  # AssumeRole
        with self._place.limited_to(actions) as place:
            yield place


def _completed(parameters: JsonObject, call: ListedCall, account: str) -> JsonObject:
    """Add the parameters that the model does not set."""
    completed = {**parameters, **call.fixed}
    if call.owner_parameter:
        completed[call.owner_parameter] = account
    if call.page_size and not any(name.endswith("Ids") for name in parameters):
        completed["MaxResults"] = call.page_size
    return completed


async def _pages(place: Place, name: str, parameters: JsonObject, budget: CallBudget) -> list[Record]:
    service, _, operation = name.partition(":")
    pages: list[Record] = []
    next_page: dict[str, object] = {}
    for _ in range(listed_calls().calls[name].max_pages):
        budget.spend()
        page = (await place.read(_Response, service, operation, {**parameters, **next_page})).root
        pages.append(page)
        if not (page.get("NextToken") and budget.left):
            break
        next_page = {"NextToken": page["NextToken"]}
    return pages


def _own_words(error: AwsError) -> str:
    """Return an error without the request's ID, and without the advice at its end, which is meant for people."""
    text = str(error).rpartition("; ")[0] or str(error)
    return safe_text(text.partition(" (request ")[0])


def _denial(name: str, error: Denied) -> str:
    if error.permission.startswith("sts:"):
        return _own_words(error)
    action = listed_calls().iam_action(name)
    return (
        f"AWS denied {action} to Incident Commander itself. This says nothing about the permissions of the services in "
        f"the incident. An admin can allow it with the policy from `incident-commander doctor --iam {OPTION}`, "
        f"unless the resource's own policy denies it, or the resource is in another account.\n{_own_words(error)}"
    )
