"""Decides which proxy each outgoing connection uses, and which certificate authorities it trusts.

Each HTTP library would read the variables in its own way, so no client may leave that to its library. A value that
cannot be used is ignored, and `describe_network_problems` names it.
"""

import os
import re
import ssl
import sys
import tempfile
import urllib.request
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from fnmatch import fnmatch
from functools import cache, lru_cache
from importlib.util import find_spec
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from pathlib import Path
from types import ModuleType
from urllib.parse import quote, unquote, urlsplit

import certifi

from ..files.env_file import read_env_file
from ..files.text import decode_and_clean_text

_PROXY_VARIABLES = ("HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY")
_AUTHORITY_VARIABLES = ("SSL_CERT_FILE", "SSL_CERT_DIR", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "AWS_CA_BUNDLE")
_PROXY_URL = re.compile(
    r"(?:(?P<scheme>\w+)://)?(?:(?P<login>.*)@)?"
    r"(?P<address>(?:(?:[\w-]+\.?)++|\[[\da-fA-F:.]+\])(?::(?P<port>\d{1,5}))?)(?:/\S*)?",
    re.ASCII,
)
_CERTIFICATE = re.compile(r"-----BEGIN (?:TRUSTED )?CERTIFICATE-----[\w\s+/=]+-----END [A-Z ]+-----", re.ASCII)


def find_proxy(url: str) -> str | None:
    """Return the URL of the proxy for a request, including its password, or None for a direct connection."""
    proxy = _find_scheme_proxy(urlsplit(url).scheme)
    if proxy is None or _is_listed(url, _list_exemptions()):
        return None
    # A proxy on another machine cannot reach this machine's own addresses.
    loopback = ("localhost", "127.0.0.0/8", "::1", "0.0.0.0")
    return None if _is_listed(url, loopback) and not _is_listed(proxy, loopback) else proxy


def find_trusted_bundle() -> str:
    """Return the path of a file with all trusted authorities: the public ones, the system's and the configured ones."""
    return _store_bundle(_read_public_certificates().union(*_read_private_certificates().values()))


def load_trusted_certificates(library: ModuleType | None = None) -> ssl.SSLContext:
    """Return a shared SSL context with all trusted authorities. It blocks for a moment if they have changed.

    Args:
        library: The HTTP library that uses it. On macOS, httpx2 gets its own context, which also reads the keychain.
    """
    if sys.platform == "darwin" and library and library.__name__ == "httpx2":
        context = library.create_ssl_context(trust_env=False)
        context.load_verify_locations(find_trusted_bundle())
        return context
    return _load_bundle(find_trusted_bundle())


def create_trusting_context() -> ssl.SSLContext:
    """Return such a context for a caller that changes it. This replaces `ssl.create_default_context`."""
    return _create_context(find_trusted_bundle())


def build_network_variables(overrides: Mapping[str, str] | None = None) -> dict[str, str]:
    """Return the variables that give a child program the same proxy and authorities, followed by its own variables."""
    variables = {}
    if any(map(_read_variable, (*_PROXY_VARIABLES, "NO_PROXY"))):
        exemptions = _list_exemptions()
        for scheme in ("http", "https", "all"):
            proxy = None if "*" in exemptions else _find_scheme_proxy(scheme)
            variables[f"{scheme}_proxy"] = variables[f"{scheme.upper()}_PROXY"] = proxy or ""
        # A program may need this machine, or the credentials of an AWS instance, task or pod.
        exemptions += ["localhost", "127.0.0.1", "169.254.169.254", "169.254.170.2", "169.254.170.23"]
        variables["NO_PROXY"] = ",".join(exemptions)
        # Programs in Python prefer this spelling, and httpx crashes on brackets and on IPv6 networks.
        variables["no_proxy"] = ",".join(entry.lstrip("*") for entry in exemptions if not re.search(r"\[|:.*/", entry))
    if configured := _read_private_certificates().keys():
        bundle = find_trusted_bundle()
        variables |= dict.fromkeys(["SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", *(configured - {"SSL_CERT_DIR"})], bundle)
        variables["NODE_EXTRA_CA_CERTS"] = os.environ.get("NODE_EXTRA_CA_CERTS") or bundle
    overridden = {name.upper() for name in overrides or {}}
    return {name: value for name, value in variables.items() if name.upper() not in overridden} | dict(overrides or {})


def explain_connection_failure(error: BaseException, proxy: str | None) -> str:
    """Explain a failure that involves a proxy or a certificate, without any secret. Return "" for any other."""
    route = f" through the proxy {_hide_login(proxy)}" if proxy else ""
    for cause in walk_causes(error):
        if isinstance(cause, ssl.SSLCertVerificationError):
            return (
                f"the server's certificate{route and f', received{route},'} is not trusted "
                f"({cause.verify_message.rstrip('.')}); "
                "if a private authority issued it, set SSL_CERT_FILE to the path of that authority's certificate"
            )
        if route and (refusal := re.match(r"(?:Tunnel connection failed: )?([45]\d\d)\b", str(cause))):
            return (
                f"the request{route} failed with status {refusal[1]}; "
                "check the proxy's rules and password, or add the host to NO_PROXY"
            )
    return route and f"the request{route} got no answer; check the proxy, or add the host to NO_PROXY"


def walk_causes(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an error, and then each error that led to it."""
    while error is not None:
        yield error
        wrapped = (argument for argument in error.args if isinstance(argument, BaseException))  # as urllib3 does
        error = error.__cause__ or error.__context__ or next(wrapped, None)


def describe_network() -> dict[str, str]:
    """Describe the proxies and the authorities that are in use, by the name of their row in `doctor`."""
    proxies = {scheme.upper(): _find_scheme_proxy(scheme) for scheme in ("http", "https")}
    routes = [f"{scheme} requests go through {_hide_login(proxy)}" for scheme, proxy in proxies.items() if proxy]
    exemptions = f"; NO_PROXY exempts {', '.join(_list_exemptions()) or 'nothing'}"
    added = [f"{len(found)} from {name}" for name, found in _read_private_certificates().items() if found]
    return {
        "proxy": "; ".join(routes) + exemptions if routes else "no proxy is used for outgoing requests",
        "authorities": ", plus ".join(["the public and the system's certificate authorities are trusted", *added]),
    }


def describe_network_problems() -> Iterator[str]:
    """Describe each variable, or entry of NO_PROXY, that is ignored because it is overridden or cannot be used."""
    saved = _read_saved_variables()
    for name in (*_PROXY_VARIABLES, "NO_PROXY", *_AUTHORITY_VARIABLES):
        if _find_value(name, saved) not in ("", _read_variable(name)):
            yield f"{name} in .env is ignored, because the environment has another value; change or unset it there"
    for name in _PROXY_VARIABLES:
        if _read_variable(name) and not _parse_proxy(name):
            yield (
                f"{name} is ignored, because it is not a URL such as http://proxy.example.com:3128; "
                "a socks5:// proxy needs the packages PySocks and socksio"
            )
    for entry in _list_exemptions(is_valid=False):
        yield f"{entry!r} in NO_PROXY is ignored, because it is not a host name, an IP address or a network"
    for name, certificates in _read_private_certificates().items():
        if not certificates:
            yield (
                f"{name} is ignored, because no certificate could be read from {_read_variable(name)}; "
                "check that it exists, that this user can read it, and that it contains a PEM certificate"
            )


@cache
def read_network_defaults() -> dict[str, str]:
    """Return the variables in `.env`, and the proxies of macOS. They are read once, from the current folder."""
    system: dict[str, str] = getattr(urllib.request, "getproxies_macosx_sysconf", dict)()
    return {f"{scheme.upper()}_PROXY": url for scheme, url in system.items()} | _read_saved_variables()


def _read_saved_variables() -> dict[str, str]:
    return read_env_file(Path(".env")) if os.path.isfile(".env") and os.access(".env", os.R_OK) else {}


def _read_variable(name: str) -> str:
    """Return a value from the environment, or else from `.env`."""
    return _find_value(name, os.environ) or _find_value(name, read_network_defaults())


def _find_value(name: str, variables: Mapping[str, str]) -> str:
    """Return a variable's value, or "" if it has none. Lower case wins, but two lists of hosts are joined."""
    lower, upper = (variables.get(spelling, "").strip(" \t\r\n\"'") for spelling in (name.lower(), name))
    return f"{lower},{upper}" if name == "NO_PROXY" and lower and upper else lower or upper


def _find_scheme_proxy(scheme: str) -> str | None:
    return _parse_proxy(f"{scheme.upper()}_PROXY") or _parse_proxy("ALL_PROXY")


def _parse_proxy(name: str) -> str | None:
    """Return a variable's proxy in the form that all libraries accept, or None if it has none that can be used."""
    if not (url := _PROXY_URL.fullmatch(_read_variable(name))) or int(url["port"] or 0) >= 2**16:
        return None
    scheme = (url["scheme"] or "http").lower()
    is_usable_socks = scheme in ("socks5", "socks5h") and find_spec("socks") and find_spec("socksio")
    login = f"{quote(unquote(url['login']), safe=':')}@" if url["login"] else ""
    return f"{scheme}://{login}{url['address']}" if scheme in ("http", "https") or is_usable_socks else None


def _hide_login(proxy: str) -> str:
    return re.sub(r"//.*@", "//", proxy)


def _list_exemptions(*, is_valid: bool = True) -> list[str]:
    """Return the valid or the invalid entries of NO_PROXY. A scheme before an entry is left out."""
    entries = re.findall(r"(?:\w+://)?([^\s,;\"']+)", _read_variable("NO_PROXY").lower())
    return [entry for entry in dict.fromkeys(entries) if bool(_parse_exemption(entry)[0]) == is_valid]


def _parse_exemption(entry: str) -> tuple[IPv4Network | IPv6Network | str, int | None]:
    """Return the network or the domain of an entry, which is empty if the entry is invalid, and its port."""
    with_port = re.fullmatch(r"(\[.+\]|[^:]+):(\d{1,5})/?", entry)
    host, port = (with_port[1], int(with_port[2])) if with_port else (entry.rstrip("/"), None)
    with suppress(ValueError):
        return ip_network(re.sub(r"[][]", "", host), strict=False), port
    return re.sub(r"^\*?\.|^\*(?=\w)|\.$", "", host) if re.fullmatch(r"[\w.*-]+", host, re.ASCII) else "", port


def _is_listed(url: str, entries: Iterable[str]) -> bool:
    """Return whether an entry matches a URL. Names are not resolved, so a network matches only addresses."""
    parts = urlsplit(url)
    host, port = (parts.hostname or "").rstrip("."), parts.port or (443 if parts.scheme == "https" else 80)
    return any(_is_within(host, hosts) for hosts, only in map(_parse_exemption, entries) if only in (None, port))


def _is_within(host: str, hosts: IPv4Network | IPv6Network | str) -> bool:
    if isinstance(hosts, str):
        return fnmatch(f".{host}", f"*.{hosts}")
    with suppress(ValueError):  # The host is a name.
        return ip_address(host) in hosts
    return False


@cache
def _read_public_certificates() -> frozenset[str]:
    system = ssl.get_default_verify_paths()
    files = [certifi.where(), system.openssl_cafile, "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/cert.pem"]
    return _read_certificates([*map(Path, files), *Path(system.openssl_capath).glob("*.[0-9]")])


def _read_private_certificates() -> dict[str, frozenset[str]]:
    """Return the certificates of each variable that is set. Like OpenSSL, accept several paths with colons between."""
    certificates = {}
    for name in filter(_read_variable, _AUTHORITY_VARIABLES):
        paths = filter(os.path.exists, map(os.path.expanduser, _read_variable(name).split(":")))
        certificates[name] = frozenset[str]().union(*(_read_path(Path(path), os.path.getctime(path)) for path in paths))
    return certificates


@lru_cache(maxsize=16)
def _read_path(path: Path, _changed_at: float) -> frozenset[str]:
    """Return the certificates in a file or a folder. The time is only the key of the cache."""
    blocks = _read_certificates([path, *path.glob("*")])
    return frozenset(block for block in blocks if block in _read_public_certificates() or _is_certificate(block))


def _read_certificates(files: Iterable[Path]) -> frozenset[str]:
    """Return the PEM blocks of the files that can be read. DER, which Windows exports, is converted."""
    contents = [file.read_bytes() for file in files if os.path.isfile(file) and os.access(file, os.R_OK)]
    texts = [ssl.DER_cert_to_PEM_cert(raw) if raw[:2] == b"0\x82" else decode_and_clean_text(raw) for raw in contents]
    return frozenset(re.sub(r"\s*\n\s*", "\n", block) for text in texts for block in _CERTIFICATE.findall(text))


def _is_certificate(block: str) -> bool:
    with suppress(ssl.SSLError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=block.replace("TRUSTED ", ""))
        return True
    return False


@cache
def _store_bundle(certificates: frozenset[str]) -> str:
    """Write a file that lasts as long as this process. On Linux it is in memory, so a full disk cannot stop a page."""
    if hasattr(os, "memfd_create"):
        path = f"{os.path.realpath('/proc/self')}/fd/{os.memfd_create('authorities')}"
    else:
        _, path = tempfile.mkstemp(".pem")
    Path(path).write_text("\n".join(sorted(certificates)) + "\n")
    return path


def _create_context(bundle: str) -> ssl.SSLContext:
    """Return a context that verifies the chain and the host name.

    Python's default also insists on extensions that many private authorities lack, such as the key usage.
    """
    context = ssl.create_default_context(cafile=bundle)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context


_load_bundle = lru_cache(maxsize=1)(_create_context)
