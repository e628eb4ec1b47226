"""Makes a model's calls in one account and region, with no more permissions than the called service needs."""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from pydantic import RootModel

from incident_commander.core.aws.lookups.calls import ListedCall, get_call_service, load_allowed_calls
from incident_commander.core.aws.lookups.ports import CallBudget, LookupFailed, MetricQuery, MetricsFound
from incident_commander.core.aws.lookups.requests import check_scope
from incident_commander.core.aws.lookups.results import LookupFindings
from incident_commander.core.aws.sdk import AwsError, Denied, NotFound
from incident_commander.core.base import JsonObject

from ..place import AccountRegion
from .all_changes import find_all_changes, is_lookup_of_all_changes
from .documents import Record
from .metrics import ACTIONS, find_matching_metrics
from .permissions import OPTION, list_lookup_iam_actions
from .records import extract_lookup_findings
from .redaction import redact_lookup_text

_Response = RootModel[dict[str, object]]


class AccountLookups:
    """Implements `AwsLookupsPort`."""

    def __init__(self, place: AccountRegion) -> None:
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
            raise LookupFailed(redact_lookup_text(str(error))) from error

    def home(self) -> AccountLookups:
        """Return the same account in the region of its global services."""
        return AccountLookups(self._place.home())

    async def call(self, name: str, parameters: JsonObject, budget: CallBudget) -> LookupFindings:
        """Make a listed call, and return its allowed fields."""
        listed, account = load_allowed_calls(), await self.account()
        check_scope(parameters, account)
        call = listed.calls[name]
        try:
            with self._session(list_lookup_iam_actions(get_call_service(name)), budget) as place:
                if is_lookup_of_all_changes(name, parameters):
                    return await find_all_changes(self._place.write_events, place, parameters, budget)
                pages = await _pages(place, name, _complete_parameters(parameters, call, account), budget)
        except NotFound as error:
            # A bare status can come from a proxy, and says nothing about the resource.
            if not error.code or error.code.isdecimal():
                raise LookupFailed(_own_words(error)) from error
            return LookupFindings(missing=_own_words(error).replace("was refused with", "answered", 1))
        except Denied as error:
            raise LookupFailed(_denial(name, error)) from error
        except AwsError as error:
            raise LookupFailed(_own_words(error)) from error
        return await asyncio.to_thread(extract_lookup_findings, pages, call, parameters)

    async def metrics(self, query: MetricQuery, budget: CallBudget) -> MetricsFound:
        """Return the metrics that match a query. CloudWatch returns those of linked accounts only on request."""
        try:
            with self._session(ACTIONS, budget) as place:
                return await find_matching_metrics(place, query, budget)
        except AwsError as error:
            raise LookupFailed(redact_lookup_text(str(error))) from error

    @contextmanager
    def _session(self, actions: Sequence[str], budget: CallBudget) -> Iterator[AccountRegion]:
        if self._place.has_role:
            budget.spend()  # AssumeRole
        with self._place.limited_to(actions) as place:
            yield place


def _complete_parameters(parameters: JsonObject, call: ListedCall, account: str) -> JsonObject:
    """Add the parameters that the model does not set."""
    completed = {**parameters, **call.fixed}
    if call.owner_parameter:
        completed[call.owner_parameter] = account
    if call.page_size and not any(name.endswith("Ids") for name in parameters):
        completed["MaxResults"] = call.page_size
    return completed


async def _pages(place: AccountRegion, name: str, parameters: JsonObject, budget: CallBudget) -> list[Record]:
    service, _, operation = name.partition(":")
    pages: list[Record] = []
    next_page: dict[str, object] = {}
    for _ in range(load_allowed_calls().calls[name].max_pages):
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
    return redact_lookup_text(text.partition(" (request ")[0])


def _denial(name: str, error: Denied) -> str:
    if error.permission.startswith("sts:"):
        return _own_words(error)
    action = load_allowed_calls().iam_action(name)
    return (
        f"AWS denied {action} to Incident Commander itself. This says nothing about the permissions of the services in "
        f"the incident. An admin can allow it with the policy from `incident-commander doctor --iam {OPTION}`, "
        f"unless the resource's own policy denies it, or the resource is in another account.\n{_own_words(error)}"
    )
