"""Reads what the beginning of a log file says about the rest: its encoding, and the zone of its times."""

import codecs
import re
from datetime import UTC, tzinfo

_W3C_FIELDS = re.compile(r"^#Fields:.*\btime\b", re.MULTILINE)
_W3C_LOCAL_TIME = re.compile(r"^#Time Format: *Local", re.MULTILINE)  # Windows Firewall


def detect_log_encoding(head: bytes) -> str:
    """Return the encoding of a file. Without a byte order mark, UTF-16 shows as a NUL byte beside each ASCII letter."""
    if head.startswith(codecs.BOM_UTF16_LE) or re.match(rb"(?:[^\0]\0){4}", head):
        return "utf-16-le"
    if head.startswith(codecs.BOM_UTF16_BE) or re.match(rb"(?:\0[^\0]){4}", head):
        return "utf-16-be"
    return "utf-8"


def find_header_zone(head: str) -> tzinfo | None:
    """Return the zone that a file's header implies, if any. The W3C extended log format, as in IIS, is in UTC."""
    head = head.removeprefix("\ufeff")
    return UTC if _W3C_FIELDS.search(head) and not _W3C_LOCAL_TIME.search(head) else None
