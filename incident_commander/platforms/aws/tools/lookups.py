"""Answers a model's requests, either from the live accounts of an incident or from an exported case."""

import json
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Protocol

from incident_commander.alerts.naming.identity import identify_from_labels
from incident_commander.core.aws.lookups.calls import get_call_service, load_allowed_calls
from incident_commander.core.aws.lookups.ports import (
    AwsLookupsPort,
    CallBudget,
    LookupFailed,
    LookupLog,
    LookupRefused,
    OffersLookups,
)
from incident_commander.core.aws.lookups.results import AwsLookup, LookupFindings, LookupRequest
from incident_commander.core.base import get_utc_now
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.telemetry import Observations
from incident_commander.core.utilities.json_texts import map_json_texts
from incident_commander.llm.investigation.citations import MAX_LINE_LENGTH
from incident_commander.llm.investigation.platform import LiveAccess

from ..state import find_alert_accounts

Read = Callable[[AwsLookupsPort, CallBudget], Awaitable[LookupFindings]]

GLOBAL_NAMESPACES = ("AWS/CloudFront", "AWS/Route53")
"""The metrics of global services, which CloudWatch keeps in one region."""


class NotRecorded(Exception):
    """An exported case has no result for a request. `recorded` describes the requests that it has."""

    def __init__(self, recorded: Sequence[str]) -> None:
        super().__init__("This call was not recorded with the case, so its result is unknown.")
        self.recorded = recorded


class Lookups(Protocol):
    """The source of the tools' results."""

    async def look_up(self, request: LookupRequest, read: Read) -> AwsLookup:
        """Return the result of a request. `read` gets it from a live account.

        Raises:
            LookupRefused, LookupFailed, NotRecorded: There is no result.
        """


@dataclass(frozen=True, slots=True)
class RecordedLookups:
    """The results that were exported with a case."""

    lookups: Sequence[AwsLookup]

    async def look_up(self, request: LookupRequest, read: Read) -> AwsLookup:
        """Return the stored result of the same request."""
        storable = _storable(request)
        for lookup in self.lookups:
            if lookup.answers(storable):
                return lookup
        raise NotRecorded([_describe_request(lookup.request) for lookup in self.lookups])


@dataclass(frozen=True, slots=True)
class LiveLookups:
    """The accounts of a live incident.

    Attributes:
        accounts: The IDs of the incident's accounts. If it is empty, the incident reads all connected accounts.
        alarm_place: The account and the region of the incident's first alarm, which are read by default.
    """

    ports: Sequence[AwsLookupsPort]
    accounts: Collection[str]
    alarm_place: tuple[str, str]
    log: LookupLog

    async def look_up(self, request: LookupRequest, read: Read) -> AwsLookup:
        """Read an account, unless the same request was answered before."""
        storable = _storable(request)
        for lookup in self.log.made:
            if lookup.answers(request) and not lookup.findings.gap:
                return lookup
        account, port = await self._place_for(request)
        try:
            findings = await read(port, self.log.budget)
        except LookupFailed as error:
            findings = LookupFindings(gap=str(error))
        lookup = AwsLookup(request=storable, account=account, region=port.region, at=get_utc_now(), findings=findings)
        await self.log.add(lookup)
        return lookup

    async def _place_for(self, request: LookupRequest) -> tuple[str, AwsLookupsPort]:
        places = await self._places()
        for account, port in places:
            if request.account not in ("", account):
                continue
            if _is_global(request):
                return account, port.home()
            if request.region in ("", port.region):
                return account, port
        allowed = ", ".join(dict.fromkeys(f"{account} in {port.region}" for account, port in places))
        raise LookupRefused(f"Only these accounts and regions can be read for this incident: {allowed or 'none'}.")

    async def _places(self) -> list[tuple[str, AwsLookupsPort]]:
        """Return the incident's accounts and regions. That of the alarm is first, and the global regions are last."""
        places: list[tuple[str, AwsLookupsPort]] = []
        failure: LookupFailed | None = None
        for port in self.ports:
            try:
                account = await port.account()
            except LookupFailed as error:  # The other accounts can still be read.
                failure = error
                continue
            if account in self.accounts or not self.accounts:
                places.append((account, port))
        if failure is not None and not places:
            raise failure
        places.sort(key=lambda place: (place[0] != self.alarm_place[0], place[1].region != self.alarm_place[1]))
        return [*places, *((account, port.home()) for account, port in places)]


def select_lookups(seen: Observations, live: LiveAccess | None) -> Lookups | None:
    """Return the accounts that a model may read for an incident, or else its recorded results. None if it has none."""
    if live is None:
        return RecordedLookups(seen.aws_lookups) if seen.aws_lookups else None
    ports = [account.lookups for account in live.environment.accounts if isinstance(account, OffersLookups)]
    if not ports:
        return None
    oldest_first = sorted(live.alerts, key=lambda alert: alert.starts_at)
    scopes = (identify_from_labels(alert.labels).scope for alert in oldest_first)
    scope = next((scope for scope in scopes if "account" in scope), {})
    alarm_place = (scope.get("account", ""), scope.get("region", ""))
    return LiveLookups(ports, find_alert_accounts(live.alerts, seen.topology), alarm_place, live.log)


def _is_global(request: LookupRequest) -> bool:
    is_global_service = load_allowed_calls().services[get_call_service(request.call)].is_global
    is_for_cloudfront = request.parameters.get("Scope") == "CLOUDFRONT"
    return is_global_service or is_for_cloudfront or request.parameters.get("namespace") in GLOBAL_NAMESPACES


def _storable(request: LookupRequest) -> LookupRequest:
    """Return a request as it is stored and exported, which is without anything that looks like a secret."""
    parameters = map_json_texts(request.parameters, redact_secrets, in_keys=True)
    return request.updated({"parameters": parameters})


def _describe_request(request: LookupRequest) -> str:
    place = f" in {request.account} {request.region}" if request.account or request.region else ""
    return f"{request.call} {json.dumps(request.parameters, sort_keys=True)}{place}"[:MAX_LINE_LENGTH]
