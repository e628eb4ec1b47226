"""Reads from a proxy's log where it forwarded a request.

Only the fields that a proxy fills in from its own configuration are read. A visitor can write the URL, the Host header,
the user name, the user agent and the referrer, and can make them look like other fields. So each pattern is anchored
at an end of the line, and none of them searches through that text.
"""

import re
from dataclasses import dataclass

from ..telemetry import LogRecord

_NGINX_CLIENT = ", client: "
_NGINX_ERROR = re.compile(
    r'[^\s,]++, server: (?P<site>[^\s,]*+), request: "[A-Z]++ \S++ HTTP/[\d.]++"(?:, subrequest: "[^\s"]*+")?'
    r'(?:, upstream: "(?P<address>[a-z]++://[\w.:\[\]-]++))?'
)
"""Matches what follows `client:` in nginx's error log. `server` is the configured name, unlike `host`."""
_HAPROXY = (
    re.compile(r"(?:\S++ ){0,5}?\S++ \[[^\]\s]++\] \S++ (?P<backend>[\w.:-]++)/(?P<server>[\w.:-]++) [+-]?\d++/"),
    re.compile(r'[^"{]{0,80}?\b[Ss]erver (?P<backend>[\w.:-]++)/(?P<server>[\w.:-]++) is (?:UP|DOWN)'),
)
"""Match HAProxy's line for a request or a connection, and its line for a server's change of state."""
_HAPROXY_REQUEST = re.compile(r"(?:\S++ ){0,5}?\S++ \[[^\]\s]++\] \S++ \S++ [+-]?\d++/")
_APACHE_ERROR = re.compile(
    r"(?:\[[^\]]*+\] )?\[proxy\w*+:\w++\] (?>[^\"]*?AH\d{5}: )(?:\w++: )?"
    r"(?:attempt to connect to|failed to make connection to backend:|error reading status line from remote server"
    r"|pass request body failed to) (?P<address>[\w.:\[\]-]++)(?: \((?P<host>[\w.-]++)(?::\d++)?\))?"
)
_REQUEST = re.compile(r'"[A-Z]{3,10} \S++ HTTP/[\d.]++"')
_COMMON_LOG_START = re.compile(r"(?:\S++ ){1,5}?- ")
"""Matches the start of a line in the Common Log Format, in which the visitor's user name follows."""
_TRAEFIK_END = re.compile(r'" \d++ "(?P<backend>[\w.@-]++)" "(?P<address>[a-z2]++://[\w.:\[\]-]++)/?" \d++ms$')
_ISTIO_END = re.compile(r'" "(?P<address>[\w.:\[\]-]++)" outbound\|\d++\|[\w-]*+\|(?P<backend>[\w.-]++) [^"]*+$')
_INGRESS_NGINX_END = re.compile(
    r'" \d++ [\d.]++ \[(?P<backend>[\w.-]++)\] \[[\w.-]*+\] (?P<address>[\w.:\[\]-]++)[^"]*+$'
)
_ENVOY_STATUS = re.compile(r' \d++ [A-Z,-]++ (?:[^\s"]++ ){4,6}"')
_ENVOY_END = re.compile(r'" "(?:tcp://)?(?P<address>[\w.\[\]-]++:\d++)"$')
_FIELD = re.compile(r'(?:(?<!\S)(\w++)(?:=|: ))?("(?:[^"\\]++|\\.)*+"?|[^\s"]++)')
"""Matches one field of an access log with its name, if it has one. Proxies escape the quotes inside such a field."""

_ADDRESS_FIELDS = ("upstream_addr", "upstream_host", "upstream", "ServiceAddr", "ServiceURL")
_BACKEND_FIELDS = ("proxy_upstream_name", "upstream_cluster", "backend_name", "ServiceName")
_CLUSTER_PREFIX = re.compile(r"^outbound\|\d+\|[\w-]*\|")
_QUOTED_PATH = re.compile(r'"/.*')
_REFERRER = re.compile(r", referr?er: .*", re.DOTALL)


@dataclass(frozen=True, slots=True)
class ProxyForwarding:
    """Where a proxy sent a request. Whatever its log does not say is empty.

    Attributes:
        address: The address of the server that it chose.
        host: The name of that server's host, if `address` has its IP address.
        backend, server: The names that its configuration gives to the group of servers, and to this one.
        site: The configured name of the site that it was serving.
    """

    address: str = ""
    host: str = ""
    backend: str = ""
    server: str = ""
    site: str = ""


def parse_proxy_forwarding(record: LogRecord) -> ProxyForwarding | None:
    """Return where a line of nginx, HAProxy, Traefik, Envoy, Caddy or Apache says that a request was sent."""
    return _in_fields(dict(record.attributes)) or _in_text(record.message.partition("\n")[0])


def remove_visitor_text(message: str) -> str:
    """Return what a web server's message says itself, and leave out what it quotes from a visitor's request."""
    forwarding = _in_text(message.partition("\n")[0]) or ProxyForwarding()
    sent_to = " ".join(filter(None, (forwarding.backend, forwarding.address)))
    if _HAPROXY_REQUEST.match(message):
        return sent_to
    if _NGINX_CLIENT in message and ", server: " in message:
        own = _QUOTED_PATH.sub("", message.partition(_NGINX_CLIENT)[0])
        return " ".join(filter(None, (own, forwarding.site, sent_to)))
    if request := _REQUEST.search(message):
        # A client library logs its own requests in the same form, after the address that it called.
        own = "" if _COMMON_LOG_START.match(message) else message[: request.start()]
        return own + sent_to
    return _REFERRER.sub("", message)


def _in_fields(fields: dict[str, str]) -> ProxyForwarding | None:
    def first(names: tuple[str, ...]) -> str:
        values = (fields[name].strip('"') for name in names if name in fields)
        # nginx lists every server that it tried.
        return next((value.partition(",")[0] for value in values if value not in ("", "-")), "")

    address, backend = first(_ADDRESS_FIELDS), _CLUSTER_PREFIX.sub("", first(_BACKEND_FIELDS))
    is_inbound = backend.startswith("inbound|")
    if not address or is_inbound:
        return None
    return ProxyForwarding(address=address, backend=backend, site=first(("server_name",)))


def _in_text(line: str) -> ProxyForwarding | None:
    if request := _REQUEST.search(line):
        before = line[: request.start()]
        if _NGINX_CLIENT in before:
            return _in_nginx_error(line)
        if not _HAPROXY_REQUEST.match(before):
            return _in_access_log(line[request.end() :])
    matches = (pattern.match(line) for pattern in (*_HAPROXY, _APACHE_ERROR))
    return _of_match(next(filter(None, matches), None))


def _in_nginx_error(line: str) -> ProxyForwarding | None:
    problem, _, context = line.partition(_NGINX_CLIENT)
    # The problem may quote a path, in which a visitor can imitate the fields. The real ones may then be cut off.
    may_be_forged = problem.count('"') % 2 == 1 or _NGINX_CLIENT in context
    return None if may_be_forged else _of_match(_NGINX_ERROR.match(context))


def _in_access_log(after_request: str) -> ProxyForwarding | None:
    ends = (pattern.search(after_request) for pattern in (_TRAEFIK_END, _ISTIO_END, _INGRESS_NGINX_END))
    if end := next(filter(None, ends), None):
        return _of_match(end)
    if _ENVOY_STATUS.match(after_request):
        return _of_match(_ENVOY_END.search(after_request))
    return _in_fields(dict(_FIELD.findall(after_request)))


def _of_match(match: re.Match[str] | None) -> ProxyForwarding | None:
    return ProxyForwarding(**match.groupdict("")) if match else None
