"""Validates the URLs in the hosting settings, and normalises them in the same way as browsers."""

import ipaddress
import re
from typing import Annotated
from urllib.parse import urlsplit

from pydantic import AfterValidator, AnyHttpUrl, ValidationError


def format_url_origin(url: str) -> str:
    """Return the `Origin` header that a page at `url` sends, which is in lower case and omits a default port.

    Raises:
        ValueError: `url` is not an HTTP URL of a single host.
    """
    try:
        parts = urlsplit(str(AnyHttpUrl(url)))
    except ValidationError as error:
        raise ValueError("expected an address such as https://incidents.example.com") from error
    if "*" in parts.netloc:
        raise ValueError("wildcards are not allowed; name each host")
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"


def remove_address_brackets(host: str) -> str:
    """Return a host without the brackets in which a URL has an IPv6 address."""
    return re.sub(r"^\[([^]]*)](?=/|$)", r"\1", host.strip())


def _public_url(url: str) -> str:
    if not (url := url.strip()):
        return url
    url = url if "://" in url else f"http://{url}"
    format_url_origin(url)
    if not re.fullmatch(r"\w+://[^/?#]+(/[\w~-][\w.~-]*)*/*", url):
        raise ValueError("only a path of letters, digits and . _ ~ - may follow the host")
    if not urlsplit(url).path.isascii():
        raise ValueError("the path must be ASCII")
    return url


def _network(text: str) -> str:
    ipaddress.ip_network(text, strict=False)
    return text


Origin = Annotated[str, AfterValidator(format_url_origin)]
PublicUrl = Annotated[str, AfterValidator(_public_url)]
Network = Annotated[str, AfterValidator(remove_address_brackets), AfterValidator(_network)]
