"""Reads the fields of a form, for senders that do not post JSON."""

from email.parser import BytesParser
from email.policy import HTTP
from urllib.parse import parse_qsl

from incident_commander.core.base import JsonObject

MAX_FORM_BYTES = 1024 * 1024
"""The size of the largest form that is read. The limits on the number of JSON values do not cover a form's fields."""


def parse_form(raw: bytes | bytearray, content_type: str) -> JsonObject | None:
    """Return the fields of a form or of an empty body, or None if the body is neither."""
    kind = content_type.partition(";")[0].strip().lower()
    if not raw:
        return {}
    if len(raw) > MAX_FORM_BYTES or raw.lstrip().startswith((b"{", b"[")):  # curl calls JSON a form by default
        return None
    if kind == "application/x-www-form-urlencoded":
        return dict(parse_qsl(raw.decode(errors="replace")))
    if kind != "multipart/form-data":
        return None
    message = BytesParser(policy=HTTP).parsebytes(f"Content-Type: {content_type}\r\n\r\n".encode() + raw)
    fields: JsonObject = {}
    for part in message.iter_parts():
        name, value = part.get_param("name", header="content-disposition"), part.get_payload(decode=True)
        if isinstance(name, str) and isinstance(value, bytes) and not part.get_filename():
            fields[name] = value.decode(errors="replace")
    return fields
