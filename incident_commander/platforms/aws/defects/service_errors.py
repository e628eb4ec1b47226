"""Recognises the errors that AWS's SDKs raise, whichever service answered and whatever its reason was."""

import re
from dataclasses import dataclass

from incident_commander.core.diagnosis.fault_kinds import FaultKind

MAX_TEXT_CHARACTERS = 3000
"""How much of each end of a log record is searched. A stack trace has the error at its start or its end."""
_CODE = r"(?P<code>[A-Z][\w.]{2,80})"
_MESSAGE = r"(?P<message>[^\n]{0,600})"
_FORMATS = tuple(
    re.compile(pattern)
    for pattern in (
        # Python and the AWS CLI
        rf"An error occurred \({_CODE}\) when calling the (?P<operation>\w{{1,80}}) operation"
        rf"(?: \(reached max retries: \d+\))?: {_MESSAGE}",
        # Go, version 2
        rf"operation error [\w ]{{1,40}}: (?P<operation>\w{{1,80}}), [^\n]{{0,300}}?, "
        rf"(?:api error |(?!RequestID|HostID)){_CODE}: {_MESSAGE}",
        # Go, version 1
        rf"\b{_CODE}: (?P<message>[^\n]{{0,600}}?)(?:\s{{1,4}}|\\n\\t)status code: \d{{3}}, request id",
        # Java, version 1
        rf": (?P<message>[^:\n]{{1,600}}) \(Service: \w+; Status Code: \d{{3}}; Error Code: {_CODE}",
        # Java, version 2, and .NET
        rf"(?:awssdk\.services\.\w+\.model|\bAmazon\.\w+(?:\.Model)?)\.{_CODE}: {_MESSAGE}",
        # Ruby
        rf"Aws::\w+::Errors::{_CODE}:? \(?{_MESSAGE}",
        # PHP
        rf'Error executing \\?"(?P<operation>\w{{1,80}})(?s:.{{0,900}}?) {_CODE} \((?:client|server)\): {_MESSAGE}',
    )
)
_JAVASCRIPT_SDK = re.compile(r"node_modules/(?:@aws-sdk|@smithy|aws-sdk)/|\$metadata|\$fault|\bAWS account\b")
_JAVASCRIPT_ERROR = re.compile(rf"\b(?P<code>[A-Z][a-z]+(?:[A-Z][a-zA-Z]{{1,30}}){{1,8}}+): {_MESSAGE}")
_ERRORS_OF_JAVASCRIPT = ("TypeError", "RangeError", "ReferenceError", "SyntaxError", "TimeoutError", "AbortError")
_CODES_OF_FAULTS: dict[FaultKind, re.Pattern[str]] = {
    "quota_exhaustion": re.compile(r"Throttl|Limit|Quota|TooMany|Exceeded|SlowDown|Insufficient"),
    "authentication_failure": re.compile(r"Denied|[aA]uth|Forbidden|Token|Signature|Credential|AccessKey"),
    "dependency_failure": re.compile(r"Internal|Unavailable|Timeout|ServiceException"),
}
_RESTRICTED = re.compile(r"paused|suspended", re.IGNORECASE)
"""Matches the errors which say that AWS has stopped serving the account."""
_REQUEST_DETAILS = re.compile(r" \(Service: .*|\\n.*")


@dataclass(frozen=True, slots=True)
class ServiceError:
    """An error with which an AWS service answered. Its texts are untrusted.

    Attributes:
        code: The error code, such as `ThrottlingException`.
        operation: The API operation that failed. Empty if the SDK does not say.
    """

    code: str
    message: str
    operation: str = ""

    @property
    def fault(self) -> FaultKind:
        """The kind of fault that the code suggests. Unless it says otherwise, the request does not fit the account."""
        if _RESTRICTED.search(f"{self.code} {self.message}"):
            return "dependency_failure"
        return next((fault for fault, codes in _CODES_OF_FAULTS.items() if codes.search(self.code)), "bad_config")


def parse_aws_service_error(text: str) -> ServiceError | None:
    """Return the error of an AWS service that a log record quotes, or None."""
    if len(text) > 2 * MAX_TEXT_CHARACTERS:
        text = f"{text[:MAX_TEXT_CHARACTERS]}\n{text[-MAX_TEXT_CHARACTERS:]}"
    for pattern in _FORMATS:
        if match := pattern.search(text):
            return _service_error(match)
    # The JavaScript SDK names its errors after their code, so only their context shows where they come from.
    if _JAVASCRIPT_SDK.search(text) and (match := _JAVASCRIPT_ERROR.search(text)):
        return None if match["code"] in _ERRORS_OF_JAVASCRIPT else _service_error(match)
    return None


def _service_error(match: re.Match[str]) -> ServiceError:
    message = _REQUEST_DETAILS.sub("", match["message"]).strip()
    return ServiceError(match["code"], message, match.groupdict().get("operation") or "")
