"""Decides which errors of a model's API are brief, and how long to wait before a request is sent again."""

import random
import re
from collections.abc import Mapping

from incident_commander.core.aws.sdk.errors import AwsError, NoAnswer, ServerFault, Throttled, Unreachable
from incident_commander.core.utilities.retry_after import MAX_DELAY_SECONDS, parse_retry_delay

from .account_limits import detect_account_limit

MAX_RETRIES = 6
"""With this many retries, the waits add up to more than a minute, which is the period of most rate limits."""
MAX_TRIAL_RETRIES = 2
"""The retries for a service that was down at the last attempt. Another model may be waiting to take over."""
FIRST_WAIT_SECONDS = 1.0
"""The wait before the first retry. It doubles for each further retry."""
MIN_ANSWER_SECONDS = 5.0
"""A request is sent again only if the model then has this long to answer."""
_JITTER = 0.5
"""The largest share of the backoff that is added at random, so that clients do not retry together."""

_BRIEF_CLIENT_ERRORS, _LASTING_SERVER_ERRORS = (408, 409, 429), (501, 505)
_LASTING_IN_STREAM = re.compile(
    r"(invalid_request|authentication|permission|not_found)_error|code\W+4(?!08|09|29)\d\d\b"
)
_RETRY_DELAY = re.compile(r"retryDelay\W+([\d.]+)s")
"""Gemini gives the delay in the body of its response."""


def is_brief_response(status: int, text: str) -> bool:
    """Return whether an error response is likely to pass. An error in the middle of a stream has the status 200."""
    if detect_account_limit(text):
        return False
    if status == 200:
        return not _LASTING_IN_STREAM.search(text)
    return status in _BRIEF_CLIENT_ERRORS or (status >= 500 and status not in _LASTING_SERVER_ERRORS)


def is_brief_aws_error(error: AwsError) -> bool:
    """Return whether an error of AWS is likely to pass. A request that timed out is not repeated."""
    if isinstance(error, NoAnswer):
        return "read timeout" not in str(error).lower()
    return isinstance(error, (Throttled, ServerFault, Unreachable)) and not detect_account_limit(str(error))


def parse_retry_after_seconds(headers: Mapping[str, str], body: str = "") -> float:
    """Return how long a server asked its client to wait, or 0 if it did not say. Header names are in lower case."""
    delay = _RETRY_DELAY.search(body)
    stated = {"retry-after": delay[1] if delay else "", **headers}
    milliseconds = parse_retry_delay(stated, "retry-after-ms", 1000 * MAX_DELAY_SECONDS)
    return milliseconds / 1000 if milliseconds else parse_retry_delay(stated) or 0


def compute_retry_wait(retries: int, retry_after: float, seconds_left: float) -> float | None:
    """Return the wait before the next retry, or None if there is no time for it.

    Args:
        retries: How often the request has been retried so far.
        retry_after: The seconds that the server asked for.
    """
    backoff = FIRST_WAIT_SECONDS * 2.0**retries
    wait = max(backoff, retry_after) + random.uniform(0, _JITTER * backoff)
    return wait if wait + MIN_ANSWER_SECONDS <= seconds_left else None
