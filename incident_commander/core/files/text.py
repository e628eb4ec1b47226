"""Decodes text files regardless of their encoding and line endings."""

import codecs
import re
from collections.abc import Iterator

_INVISIBLE = re.compile("[\ufeff\u200b\x1a]")
"""Matches byte order marks, zero-width spaces and the DOS end-of-file character. Concatenated files can have byte order
marks in the middle.
"""
_LINE_END = re.compile(r"\r+\n?")


def decode_and_clean_text(raw: bytes) -> str:
    """Decode a file, remove invisible control marks, and convert its line endings to `\\n`."""
    return _LINE_END.sub("\n", _INVISIBLE.sub("", decode_text(raw)))


def decode_text(raw: bytes) -> str:
    """Decode a file that is encoded in UTF-8, UTF-16, UTF-32 or Windows-1252."""
    if encoding := _wide_encoding(raw):
        return raw.decode(encoding, "replace")
    # PowerShell's `>>` appends UTF-16 without a mark, whatever the file's encoding is.
    narrow = raw.replace(b"\0", b"")
    try:
        return narrow.decode("utf-8")
    except UnicodeDecodeError:
        return narrow.removeprefix(codecs.BOM_UTF8).decode("cp1252", "replace")


def convert_blocks_to_utf8(blocks: Iterator[bytes]) -> Iterator[bytes]:
    """Yield the blocks of a large file without its byte order mark, converting UTF-16 and UTF-32 to UTF-8."""
    first = next(blocks, b"")
    if encoding := _wide_encoding(first):
        decoder = codecs.getincrementaldecoder(encoding)("replace")
        first, blocks = decoder.decode(first).encode(), (decoder.decode(block).encode() for block in blocks)
    yield first.removeprefix(codecs.BOM_UTF8)
    yield from blocks


def _wide_encoding(beginning: bytes) -> str:
    """Detect UTF-16 or UTF-32 from the first bytes of a file.

    Return the encoding's name, or an empty string for any other encoding.
    """
    if beginning.startswith((codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE)):
        return "utf-32"
    if beginning.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return "utf-16"
    # Without a mark, UTF-16 shows in the zero byte of each Latin letter.
    if re.match(rb"(?:[^\0]\0){4}", beginning):
        return "utf-16-le"
    return "utf-16-be" if re.match(rb"(?:\0[^\0]){4}", beginning) else ""
