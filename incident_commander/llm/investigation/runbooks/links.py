"""Reads the runbooks that alerts link to.

Anybody who sends an alert can choose its link, so only the sites that are listed in the settings are read.
"""

import asyncio
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Self
from urllib.parse import unquote

import httpx

from incident_commander.core.alert import SEVERITIES, Alert
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.core.utilities.http import (
    AnswerTooLarge,
    HttpFailed,
    create_http_client,
    guard_http_call,
    read_limited_body,
)

from ..citations import Section, remove_control_characters
from .pages import extract_page_lines

MAX_LINKS = 2
MAX_RUNBOOK_BYTES = 2 * 2**20
READ_SECONDS = 10.0
MAX_LINK_LENGTH = 2000

_FIELDS = ("runbook_url", "runbook")
_TEXT_TYPES = ("", "application/xhtml+xml", "application/markdown")
_HEADER = re.compile(r"([A-Za-z0-9-]+):[ \t]*([!-~][ -~]*)")
_REQUEST = {"Accept": "text/markdown, text/html;q=0.9, text/plain;q=0.8", "Accept-Encoding": "identity"}


class _Unread(Exception):
    """A runbook could not be read. The message completes the sentence "The runbook was not read, because ..."."""


@dataclass(frozen=True, slots=True)
class RunbookSites:
    """The URL prefixes of the sites from which runbooks may be read.

    Attributes:
        headers: The name and value of the HTTP header to send with requests, by URL prefix.
    """

    prefixes: tuple[httpx.URL, ...] = ()
    headers: Mapping[httpx.URL, tuple[str, str]] = field(default_factory=dict, repr=False)

    @classmethod
    def of(cls, settings: Settings) -> Self:
        """Return the sites in the settings. Raises BadSettings."""
        prefixes = tuple(_prefix(each, "IC_RUNBOOK_URLS") for each in settings.runbook_urls)
        headers = {}
        for written, secret in settings.runbook_headers.items():
            prefix, header = (
                _prefix(written, "IC_RUNBOOK_HEADERS"),
                _HEADER.fullmatch(secret.get_secret_value().strip()),
            )
            if not any(_is_below(prefix, each) for each in prefixes):
                raise BadSettings(f"IC_RUNBOOK_HEADERS has a header for {prefix}; add that prefix to IC_RUNBOOK_URLS")
            if header is None:
                raise BadSettings(f"IC_RUNBOOK_HEADERS: write the header for {prefix} as `Name: value`, in ASCII")
            headers[prefix] = (header[1], header[2])
        return cls(prefixes, headers)

    async def read_linked_runbooks(self, alerts: Sequence[Alert]) -> tuple[list[Section], list[str]]:
        """Return the runbooks of the most important alerts, and a sentence for each link that could not be read."""
        links = _links(alerts)
        chosen = sorted(links, key=lambda link: not self.allows(link))[:MAX_LINKS]
        read = await asyncio.gather(*map(self._runbook, chosen))
        return [each for each, _ in read if each], [problem for _, problem in read if problem]

    def allows(self, link: str) -> bool:
        """Return whether a link is under one of the allowed URL prefixes."""
        url = _plain_url(link)
        return url is not None and any(_is_below(url, prefix) for prefix in self.prefixes)

    async def _runbook(self, link: str) -> tuple[Section | None, str]:
        name = _shown(link)
        try:
            if not self.allows(link):
                raise _Unread("it is not below a prefix in IC_RUNBOOK_URLS")
            url = httpx.URL(link)
            body, kind, charset = await self._download(url)
            lines, has_section = await asyncio.to_thread(extract_page_lines, body, kind, charset, url.fragment)
            if not lines:
                raise _Unread("the page has no text without JavaScript. Link to its Markdown source")
        except _Unread as error:
            return None, f"The runbook {name} was not read, because {error}."
        missing = (
            f"The runbook {name} has no section #{remove_control_characters(url.fragment)[:100]}, "
            "so it was read from the top."
        )
        return Section(f"runbook {name}", lines, is_evidence=False), "" if has_section else missing

    async def _download(self, url: httpx.URL) -> tuple[bytes, str, str]:
        """Download a page, and return its body, media type and charset."""
        own = sorted((each for each in self.headers if _is_below(url, each)), key=lambda each: len(each.path))
        headers = httpx.Headers(_REQUEST)
        headers.update([self.headers[each] for each in own[-1:]])
        http = await asyncio.to_thread(create_http_client)  # loads certificates
        try:
            async with guard_http_call(READ_SECONDS), http, http.stream("GET", url, headers=headers) as response:
                kind = response.headers.get("content-type", "").partition(";")[0].strip().lower()
                _check(response, kind)
                return await read_limited_body(response, MAX_RUNBOOK_BYTES), kind, response.charset_encoding or ""
        except AnswerTooLarge:
            raise _Unread(f"it is larger than {MAX_RUNBOOK_BYTES // 2**20} MiB") from None
        except HttpFailed as failure:
            if failure.is_timeout and not failure.is_explained:
                raise _Unread(f"the server did not answer within {READ_SECONDS:g} seconds") from failure
            raise _Unread(str(failure) if failure.is_explained else f"the request failed with {failure}") from failure


def _check(response: httpx.Response, kind: str) -> None:
    if response.has_redirect_location:
        raise _Unread(f"it redirects to {_shown(response.headers['location'])}, and redirects are not followed")
    if response.status_code in (401, 403):
        raise _Unread(f"the server answered with status {response.status_code}. Check IC_RUNBOOK_HEADERS")
    if response.status_code != 200:
        raise _Unread(f"the server answered with status {response.status_code}")
    if not kind.startswith("text/") and kind not in _TEXT_TYPES:
        raise _Unread(
            f"its type is {remove_control_characters(kind)[:60]}, and only HTML, Markdown and plain text are read"
        )


def _links(alerts: Sequence[Alert]) -> list[str]:
    ordered = sorted(alerts, key=lambda alert: (alert.status != "firing", SEVERITIES.index(alert.severity)))
    fields = (each for alert in ordered for each in (alert.annotations, alert.labels))
    written = (each.get(name, "").strip() for each in fields for name in _FIELDS)
    return [link for link in dict.fromkeys(written) if link.lower().startswith(("http://", "https://"))]


def _prefix(written: str, setting: str) -> httpx.URL:
    url = _plain_url(written.strip())
    if url is None or url.query or url.fragment or "*" in written:
        raise BadSettings(
            f"{setting} has the prefix {_shown(written)}; write it like https://wiki.example.com/runbooks/, "
            "without a user, a query or a wildcard"
        )
    return url


def _plain_url(link: str) -> httpx.URL | None:
    """Parse a web URL. Return None if it has a user name, or a path that could resolve to a parent folder."""
    if len(link) > MAX_LINK_LENGTH:
        return None
    path = re.split("[?#]", link)[0]
    while (decoded := unquote(path)) != path:  # each proxy on the way may decode it once more
        path = decoded
    if "\\" in path or "\ufffd" in path or not path.isprintable() or re.search(r"/\s*\.\.", path):
        return None
    try:
        url = httpx.URL(link)
        return url if url.scheme in ("http", "https") and url.host and not url.userinfo else None
    except httpx.InvalidURL, ValueError:
        return None


def _is_below(url: httpx.URL, prefix: httpx.URL) -> bool:
    """Return whether a URL is below a prefix.

    For example, the prefix `https://wiki/ops` matches neither the host `wiki.example` nor the path `/ops-secrets`.
    """
    own, wanted = (each.raw_path.partition(b"?")[0].rstrip(b"/") + b"/" for each in (url, prefix))
    return (url.scheme, url.host, url.port) == (prefix.scheme, prefix.host, prefix.port) and own.startswith(wanted)


def _shown(link: str) -> str:
    """Return a link without its user information and query string, because either might contain a secret."""
    return remove_control_characters(
        re.split("[?#]", re.sub(r"(?<=//)[^/]*@", "", link[:MAX_LINK_LENGTH], count=1))[0]
    )[:200]
