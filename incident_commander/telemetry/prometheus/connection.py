"""Parses the Prometheus settings leniently, and raises an error that names any invalid setting."""

import json
import re
from collections.abc import Iterable

from ..json_api import validate_secret_setting, validate_url_setting
from ..source import SourceMisconfigured
from .expressions import ExpressionRefused, parse_promql

_MATCHER = re.compile(
    r"""\s*(?P<name>[a-zA-Z_][a-zA-Z0-9_]*|"[^"\\]+")\s*(?P<operator>=~|!~|!=|==?)\s*
    (?:(?P<quoted>"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`[^`]*`)|(?P<bare>[^\s,;"'`{}\\=~]+))
    (?:\s*,|\s+(?i:and)\s|\s|$)\s*""",
    re.VERBOSE,
)
_TYPOGRAPHIC_QUOTES = str.maketrans("\u201c\u201d\u201e\u2018\u2019", '"""\'\'')
_AFTER_THE_PREFIX = re.compile(
    r"(?<!/)/(?:api/v1(?:/(?:query|query_range|read|write|remote_write))?|(?:classic/)?graph|vmui)/?(?:[?#].*)?$"
    r"|(?<!/)/(?:query|alerts|targets)/?[?#].*$"
)
"""A pattern for the endpoint or page path at the end of a server URL.

A bare /query is not matched, because it might be a proxy's path prefix.
"""
_VICTORIA_TENANT = re.compile(r"/select/[0-9:]+$")
_HEADER_NAME = re.compile(r"[\w!#$%&'*+.^`|~-]+", re.ASCII)


def parse_prometheus_url(url: str) -> str:
    """Return the base URL of the server. The input may also be the URL of one of its pages or endpoints.

    Raises:
        SourceMisconfigured: The value is not an HTTP URL, or it contains credentials.
    """
    written = _strip_quotes(url)
    if re.match(r"(?:\w+://)?[^/]*@", written):
        raise SourceMisconfigured("IC_PROMETHEUS_URL contains credentials; move them to IC_PROMETHEUS_BASIC_AUTH")
    address = _AFTER_THE_PREFIX.sub("", written)
    if "/vmui" in written and _VICTORIA_TENANT.search(address):
        address += "/prometheus"
    return validate_url_setting("IC_PROMETHEUS_URL", address, "http://127.0.0.1:9090")


def parse_label_matchers(match: str) -> list[str]:
    """Parse the label matchers in IC_PROMETHEUS_MATCH. The surrounding braces and the quotes on values are optional.

    Raises:
        SourceMisconfigured: The value is not a list of matchers, or has an invalid regular expression.
    """
    rest = _strip_quotes(match if '"' in match else match.translate(_TYPOGRAPHIC_QUOTES))
    if rest.startswith("{") and rest.endswith("}"):
        rest = rest[1:-1].strip()
    matchers = []
    while (found := _MATCHER.match(rest)) and found["name"] != "__name__":
        value = found["quoted"] or json.dumps(found["bare"], ensure_ascii=False)
        matchers.append(f"{found['name']}{found['operator'].replace('==', '=')}{value}")
        rest = rest[found.end() :]
    if rest:
        raise SourceMisconfigured(
            f'IC_PROMETHEUS_MATCH is {match!r}; give label matchers, such as cluster="prod",namespace=~"shop|billing"'
        )
    for matcher in matchers:
        try:
            parse_promql(f"up{{{matcher}}}")
        except ExpressionRefused:
            raise SourceMisconfigured(
                f"IC_PROMETHEUS_MATCH contains {matcher}, which is not valid in PromQL; check its regular expression, "
                "and write each backslash twice"
            ) from None
    return matchers


def build_prometheus_headers(headers: Iterable[tuple[str, str]], token: str) -> dict[str, str]:
    """Return the headers to send with every request. The token may include the `Bearer` prefix.

    Raises:
        SourceMisconfigured: A header name or value cannot be sent. The error message does not include the name or the
            value.
    """
    found = {
        name.strip().removesuffix(":"): validate_secret_setting("IC_PROMETHEUS_HEADERS", value)
        for name, value in headers
    }
    if not all(map(_HEADER_NAME.fullmatch, found)):
        raise SourceMisconfigured(
            'IC_PROMETHEUS_HEADERS contains an invalid header name; write it as {"X-Scope-OrgID": "shop"}'
        )
    if token:
        bare = re.sub(r"(?i)^bearer\s+", "", _strip_quotes(token))
        found["Authorization"] = f"Bearer {validate_secret_setting('IC_PROMETHEUS_TOKEN', bare)}"
    return found


def _strip_quotes(text: str) -> str:
    """Remove the quotes around a value, which Docker's --env-file and the Windows `set` command leave in place."""
    text = text.strip()
    is_quoted = len(text) > 1 and text[0] == text[-1] and text[0] in "\"'" and not re.match(r'"[^"=]+"\s*[=!]', text)
    return text[1:-1].strip() if is_quoted else text
