"""Quotes the error with which an AWS service answers a failing service, even if no other check knows that error."""

import re
from collections.abc import Iterator
from dataclasses import replace

from incident_commander.core.aws.account import Resource
from incident_commander.core.aws.identifiers import find_resource_names
from incident_commander.core.base import ServiceName
from incident_commander.diagnosis.defects.detected import POSSIBLE, PROBABLE, DetectedDefect
from incident_commander.diagnosis.meaning.errors import find_stated_fault

from ..blame import find_recent_release
from ..explaining import build_resource_defect
from ..logged_errors import ANY_TEXT, LoggedError
from ..named_resources import build_stand_in_resource
from ..quoting import quote_aws_report
from ..service_errors import ServiceError, parse_aws_service_error
from ..signatures import Signature
from ..timing import RECENT_SECONDS
from ..view import InspectedAccount

_MAX_DELAY_AFTER_RELEASE_SECONDS = 300.0
"""An error that begins this soon after a release may come from the new code. The rules about releases judge that."""
_NOT_FOUND = re.compile(r"NotFound|NoSuch|NonExistent|DoesNotExist")
_REFUSED = Signature(
    fault="unknown",
    title="AWS answers the requests of {service} with {action}",
    what="AWS answers the {requests} of {service} with {action}: {report}",
    fix="Look up {action} in the API reference of the AWS service, and remove the reason that the message gives.",
    is_symptom=True,
)


def refused_request(account: InspectedAccount) -> Iterator[DetectedDefect]:
    """Report each affected service whose main new error comes from an AWS service."""
    for service in sorted(account.near & account.abnormal):
        for error in account.logged_errors([service], ANY_TEXT):
            if not account.is_main_error(error):
                break
            if service_error := parse_aws_service_error(error.text):
                yield _defect(service, error, service_error, account)
                break


def _defect(
    service: ServiceName, error: LoggedError, service_error: ServiceError, account: InspectedAccount
) -> DetectedDefect:
    resources = account.resources_of([service]) or [build_stand_in_resource(service)]
    fault = find_stated_fault(f"{service_error.code}: {service_error.message}") or service_error.fault
    is_explanation = _gives_reason(service_error) and _is_only_explanation(error, resources, account)
    values = {
        "action": service_error.code,
        "requests": f"{service_error.operation} requests".strip(),
        "report": quote_aws_report(service_error.message),
    }
    defect = build_resource_defect(
        _REFUSED.updated({"fault": fault}),
        resources[0],
        service,
        account,
        since=error.since,
        certainty=PROBABLE if is_explanation else POSSIBLE,
        values=values,
        reason=f"{service} has logged this {error.count:,} times",
    )
    # The resource only sent the request, so a command that describes it would show nothing about the error.
    return replace(defect, command="")


def _gives_reason(error: ServiceError) -> bool:
    """Return false for an error that says that something does not exist, but not what."""
    return not _NOT_FOUND.search(error.code) or bool(find_resource_names(error.message))


def _is_only_explanation(error: LoggedError, resources: list[Resource], account: InspectedAccount) -> bool:
    """Return whether an error began with the problem, and not right after a release."""
    if abs(error.since - account.onset) > RECENT_SECONDS:
        return False
    release = find_recent_release(resources, error.since, account)
    return release is None or error.since - release.change.at.timestamp() > _MAX_DELAY_AFTER_RELEASE_SECONDS
