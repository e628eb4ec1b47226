"""Decodes a text file, whatever its encoding and line endings are."""

import codecs
import re
from collections.abc import Iterator

_INVISIBLE = re.compile("[\ufeff\u200b\x1a]")
"""Byte order marks, which joined files also have in the middle, zero-width spaces, and the end-of-file mark of DOS."""
_LINE_END = re.compile(r"\r+\n?")


def plain_text(raw: bytes) -> str:
    """The text of a file without invisible marks, and with `\\n` at the end of each line."""
    return _LINE_END.sub("\n", _INVISIBLE.sub("", decoded(raw)))


def decoded(raw: bytes) -> str:
    """The text of a file in UTF-8, UTF-16, UTF-32 or Windows-1252."""
    if encoding := _wide_encoding(raw):
        return raw.decode(encoding, "replace")
    # PowerShell's `>>` appends UTF-16 without a mark, whatever the file's encoding is.
    narrow = raw.replace(b"\0", b"")
    try:
        return narrow.decode("utf-8")
    except UnicodeDecodeError:
        return narrow.removeprefix(codecs.BOM_UTF8).decode("cp1252", "replace")


def narrow_blocks(blocks: Iterator[bytes]) -> Iterator[bytes]:
    """The blocks of a large file without its byte order mark, and in UTF-8 if the file is in UTF-16 or UTF-32."""
    first = next(blocks, b"")
    if encoding := _wide_encoding(first):
        decoder = codecs.getincrementaldecoder(encoding)("replace")
        first, blocks = decoder.decode(first).encode(), (decoder.decode(block).encode() for block in blocks)
    yield first.removeprefix(codecs.BOM_UTF8)
    yield from blocks


def _wide_encoding(beginning: bytes) -> str:
    """The encoding of a file in UTF-16 or UTF-32, from its first bytes; empty for any other file."""
    if beginning.startswith((codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE)):
        return "utf-32"
    if beginning.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return "utf-16"
    # Without a mark, UTF-16 shows in the zero byte of each Latin letter.
    if re.match(rb"(?:[^\0]\0){4}", beginning):
        return "utf-16-le"
    return "utf-16-be" if re.match(rb"(?:\0[^\0]){4}", beginning) else ""
