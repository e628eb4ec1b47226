import traceback
from datetime import timedelta
from email.utils import format_datetime

import httpx
import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.core.utilities.http import (
    AnswerTooLarge,
    HttpFailed,
    read_limited_body,
    send_http_request,
)
from incident_commander.core.utilities.retry_after import MAX_DELAY_SECONDS, parse_retry_delay
from tests.http_client import HUNG_AFTER_SECONDS
from tests.http_server import QuietHandler, http_server


class Redirecting(QuietHandler):
    def do_GET(self):
        self.send_response(302 if self.path == "/old" else 200)
        self.send_header("Location", "/new")
        self.send_header("Content-Length", "0")
        self.end_headers()


async def test_a_redirect_is_followed_only_on_request():
    with http_server(Redirecting) as url:
        plain = await send_http_request("GET", f"{url}/old", HUNG_AFTER_SECONDS)
        followed = await send_http_request("GET", f"{url}/old", HUNG_AFTER_SECONDS, follow_redirects=True)
    assert (plain.status_code, followed.status_code) == (302, 200)


async def test_a_failure_does_not_show_the_secret_that_the_library_quotes():
    headers = {"Authorization": "Bearer made-up-token\n"}
    with http_server(Redirecting) as url, pytest.raises(HttpFailed, match=r"^LocalProtocolError$") as failure:
        await send_http_request("GET", url, HUNG_AFTER_SECONDS, headers=headers)
    assert "made-up-token" in str(failure.value.error)
    assert "made-up-token" not in "".join(traceback.format_exception(failure.value))


async def test_a_body_over_the_limit_is_refused_or_cut():
    response = httpx.Response(200, content=b"12345")
    assert await read_limited_body(response, 5) == b"12345"
    assert await read_limited_body(response, 4, truncate=True) == b"1234"
    with pytest.raises(AnswerTooLarge):
        await read_limited_body(response, 4)


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        (" 12 ", 12),
        ("0.5", 0.5),
        ("9" * 5000, MAX_DELAY_SECONDS),
        ("Fri, 01 Jan 2100 00:00:00 GMT", MAX_DELAY_SECONDS),
        ("Sat, 01 Jan 2000 00:00:00 GMT", 0),
        *((invalid, None) for invalid in ("", "soon", "-1", "nan", "²", "Fri, 01 Jan 99999999999 00:00:00 GMT")),
    ],
    ids=lambda value: str(value)[:20],
)
def test_retry_after_is_a_number_or_a_date(text, seconds):
    assert parse_retry_delay({"retry-after": text}) == seconds


def test_a_date_in_retry_after_gives_the_time_until_then():
    header = format_datetime(get_utc_now() + timedelta(hours=10))
    assert 9 * 3600 < parse_retry_delay({"retry-after": header}) <= 10 * 3600
