"""Defines an HTTP endpoint that receives alerts: its path, its parser, and the format of its requests."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from pydantic import JsonValue

from ..parsing.bad_alert import Parsed
from ..webhooks.sender_file import Sender


@dataclass(frozen=True, slots=True)
class Post:
    """An HTTP request that was posted to an alert endpoint.

    Attributes:
        headers: The request headers, with lower-case names.
        senders: The installation's own sender files, which take precedence over the built-in ones.
    """

    body: JsonValue
    headers: Mapping[str, str]
    received_at: datetime
    senders: Sequence[Sender] = ()


@dataclass(frozen=True, kw_only=True, slots=True)
class AlertEndpoint:
    """The HTTP endpoint of one alert source.

    Attributes:
        takes: A short description of what the endpoint accepts. Other endpoints quote it in their error messages.
        about: What a sender should know about the body.
        bodies: The JSON schema of the body with an example, by content type.
        read: The function that parses a request. It raises BadAlert if nothing in the request is valid.
        may_block: Whether `read` can block while it waits for a plugin. If so, `read` must not run in the event loop.
    """

    path: str
    takes: str
    about: str
    bodies: Mapping[str, JsonValue]
    read: Callable[[Post], Parsed]
    may_block: bool = False
