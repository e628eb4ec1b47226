"""Reads on-call shifts from an iCalendar file or from PagerDuty. Names are returned as they appear in the source."""

import asyncio
from datetime import datetime

import httpx
from pydantic import AliasPath, BaseModel, Field, SecretStr, ValidationError

from incident_commander.core.base import UtcDatetime
from incident_commander.core.utilities.http import (
    AnswerTooLarge,
    HttpFailed,
    create_http_client,
    guard_http_call,
    read_limited_body,
)

from ..schedules.ical_events import MAX_SHIFTS, read_calendar_shifts
from ..schedules.ical_text import split_calendar
from ..schedules.shifts import BEHIND, PAGERDUTY_AHEAD, CalendarShifts, CalendarUnreadable, Shift

TIMEOUT_SECONDS = 10.0
"""The timeout for one request, including its redirects."""
PARSE_SECONDS = 30.0
"""The time limit for parsing a calendar. An 8.5 MB calendar with 30,000 events takes about 2 CPU seconds."""
MAX_CALENDAR_BYTES = 10_000_000
MAX_REDIRECTS = 5

_LOOPBACK = ("127.0.0.1", "localhost")


async def read_ical(address: str, now: datetime, time_zone: str | None = None) -> CalendarShifts:
    """Download a calendar and return its shifts for the period around `now`.

    Args:
        time_zone: The time zone for all-day events and for times without a known zone.

    Raises:
        CalendarUnreadable: The server does not respond, or the response is not a calendar.
    """
    url = _url(address)
    body, charset = await _get(url, {"Accept": "text/calendar, */*;q=0.5"}, MAX_REDIRECTS)
    parsing = asyncio.to_thread(lambda: read_calendar_shifts(split_calendar(body, charset, url.host), time_zone, now))
    try:
        return await asyncio.wait_for(parsing, PARSE_SECONDS)
    except TimeoutError:
        raise CalendarUnreadable(
            f"the calendar of {url.host} takes more than {PARSE_SECONDS:.0f} seconds to evaluate; "
            "remove old repeating events from it"
        ) from None


async def read_pagerduty(api: str, token: SecretStr | None, schedule: str, now: datetime) -> CalendarShifts:
    """Return the shifts of a PagerDuty schedule for the period around `now`.

    Raises:
        CalendarUnreadable: PagerDuty does not respond, or the schedule was not found.
    """
    if token is None:
        raise CalendarUnreadable("PagerDuty needs a key; set IC_PAGERDUTY_API_TOKEN to one with read access")
    headers = {
        "Authorization": f"Token token={token.get_secret_value()}",
        "Accept": "application/vnd.pagerduty+json;version=2",
    }
    # Whole days, so that an unchanged schedule gives the same shifts each time.
    today = now.replace(hour=0, minute=0, second=0, microsecond=0)
    since, until = today - BEHIND, today + PAGERDUTY_AHEAD
    query = {
        "schedule_ids[]": schedule, "include[]": "users", "limit": "100",
        "since": since.isoformat(), "until": until.isoformat(),
    }  # fmt: skip
    url = _url(f"{api.rstrip('/')}/oncalls")
    found: list[_OnCall] = []
    while len(found) <= MAX_SHIFTS:
        body, _ = await _get(url.copy_merge_params(query | {"offset": str(len(found))}), headers, redirects=0)
        try:
            page = _OnCalls.model_validate_json(body)
        except ValidationError as error:
            raise CalendarUnreadable(f"the response from {url.host} is not a list of on-call shifts") from error
        found += page.oncalls
        if not page.more or not page.oncalls:
            break
    else:
        raise CalendarUnreadable(f"{url.host} lists more than {MAX_SHIFTS:,} shifts in {PAGERDUTY_AHEAD.days} days")
    if not found:
        # That list has only schedules that an escalation policy uses. The schedule itself lacks the email addresses.
        url = _url(f"{api.rstrip('/')}/schedules/{schedule}")
        body, _ = await _get(
            url.copy_merge_params({key: query[key] for key in ("since", "until")}), headers, redirects=0
        )
        try:
            found = _Schedule.model_validate_json(body).entries
        except ValidationError as error:
            raise CalendarUnreadable(f"the response from {url.host} is not a schedule") from error
    # A shift is listed once for each escalation policy and level that uses the schedule.
    shifts = (Shift(start=each.start or since, end=each.end or until, names=each.user.names) for each in found)
    return CalendarShifts(shifts=tuple(dict.fromkeys(shifts)))


class _User(BaseModel):
    id: str
    summary: str | None = None
    name: str | None = None
    email: str | None = None

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(name for name in (self.id, self.name, self.summary, self.email) if name)


class _OnCall(BaseModel):
    user: _User
    start: UtcDatetime | None = None
    end: UtcDatetime | None = None


class _OnCalls(BaseModel):
    oncalls: list[_OnCall]
    more: bool = False


class _Schedule(BaseModel):
    entries: list[_OnCall] = Field(
        validation_alias=AliasPath("schedule", "final_schedule", "rendered_schedule_entries")
    )


def _url(address: str) -> httpx.URL:
    try:
        url = httpx.URL(address)
    except httpx.InvalidURL:
        raise CalendarUnreadable("its address is not a valid URL") from None
    return url.copy_with(scheme="https") if url.scheme.startswith("webcal") else url


async def _get(url: httpx.URL, headers: dict[str, str], redirects: int) -> tuple[bytes, str | None]:
    """Fetch a URL, and return the response body and its declared character set."""
    try:
        async with guard_http_call(TIMEOUT_SECONDS), create_http_client() as client:
            for _ in range(redirects + 1):
                async with client.stream("GET", url, headers=headers) as answer:
                    if not (redirects and answer.has_redirect_location):
                        return await _body(answer), answer.charset_encoding
                    url = _resolve_redirect(url, answer.headers["location"])
    except AnswerTooLarge:
        raise CalendarUnreadable(f"{url.host} answered with more than {MAX_CALENDAR_BYTES // 1_000_000} MB") from None
    except HttpFailed as failure:
        if failure.is_timeout and not failure.is_explained:
            raise CalendarUnreadable(f"{url.host} did not answer within {TIMEOUT_SECONDS:.0f} seconds") from None
        raise CalendarUnreadable(f"{url.host} could not be reached: {failure}") from None
    raise CalendarUnreadable(f"{url.host} redirects more than {redirects} times; check the schedule's address")


def _resolve_redirect(url: httpx.URL, location: str) -> httpx.URL:
    """Return the target of a redirect. The target must use HTTPS, unless both URLs point to this machine."""
    target = _url(str(url.join(location)))
    if target.scheme != "https" and not (target.scheme == "http" and {url.host, target.host} <= set(_LOOPBACK)):
        raise CalendarUnreadable(f"{url.host} redirects to an address without HTTPS, which is not followed")
    if not target.userinfo and (target.scheme, target.netloc) == (url.scheme, url.netloc):
        return target.copy_with(userinfo=url.userinfo)  # the password goes to no other server
    return target


async def _body(answer: httpx.Response) -> bytes:
    host = answer.url.host
    if answer.status_code == httpx.codes.UNAUTHORIZED and "basic" in answer.headers.get("www-authenticate", "").lower():
        remedy = (
            "check the username and password" if answer.url.userinfo else "write it as https://USER:PASSWORD@HOST/PATH"
        )
        raise CalendarUnreadable(f"{host} answered 401 because the schedule's address needs a login; {remedy}")
    if not answer.is_success:
        raise CalendarUnreadable(
            f"{host} answered {answer.status_code}; check the calendar URL, or the PagerDuty schedule ID and API token"
        )
    return await read_limited_body(answer, MAX_CALENDAR_BYTES)
