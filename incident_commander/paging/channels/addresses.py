"""Defines how a phone number or an email address is written in a person's `notify` list, in place of a URL."""

from typing import Literal

Method = Literal["email", "sms", "call"]


def written_address(method: Method, address: str) -> str:
    """Return an entry of a `notify` list, such as `ana@example.com`, `sms:+14155550123` or `call:+14155550123`."""
    return address if method == "email" else f"{method}:{address}"
