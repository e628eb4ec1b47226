"""Splits a log line into tokens, and replaces those that look like variable values with `<*>`.

It recognises patterns common to all logs, such as numbers, identifiers, addresses, paths, times and amounts, rather
than any program's format. The `varying` module finds other variables, such as names of people, hosts and files.
"""

import re

from incident_commander.diagnosis.vocabulary import build_word_set

VARIABLE = "<*>"
MAX_CHARACTERS = 2000
"""The maximum number of characters to read from a line. The rest of the line becomes one variable."""
MAX_TOKENS = 128
"""The maximum number of tokens in a line. What follows them is nearly always a payload."""
JOINTS = frozenset(":,=|@#;")
"""The punctuation that joins adjacent variables into one, as in a host and port or a list of numbers."""
Form = tuple[str, ...]
"""The sequence of tokens in a log line."""
_MAX_CACHED_PIECES = 100_000
"""The size at which a cache of the scanner is emptied. It bounds the memory for logs that are full of unique IDs."""

_DELIMITERS = r"\s“”\"'<>\[\](){},;:=|@\#!"
_WORD_OR_MARK = rf"""
    (?P<word> (?: [^{_DELIMITERS}.] | (?<=\w)'(?=\w) | \.(?!\.|$) )+ )
    |(?P<mark> \.+ | [{_DELIMITERS}] )
    """
_REST = r"[^\s“”\"'<>\[\](){},;|]"
_SHAPE = rf"""
    (?P<variable>
        <\*>
      | [A-Za-z][\w+.-]*://{_REST}+(?<![:.])                               # address of a resource
      | (?<!.)[<>~]=?\d[\w.]*%?(?=[,;.)]*$)                               # less than so much
      | (?<![\w.:])(?:[0-9A-Fa-f]{{1,4}}:){{3,7}}[0-9A-Fa-f]{{1,4}}(?![\w:])  # hardware address, IPv6
      | (?<![\w.:])(?=[0-9A-Fa-f:]*\d)[0-9A-Fa-f:]*::[0-9A-Fa-f:.]*(?:%\w+)?(?![\w:])
      | (?<=<)[^\s<>@]+@[^\s<>@]+(?=>)                                    # mail address
      | [\w.+-]+@(?:[A-Za-z][\w-]*(?:\.[\w-]+)+)?(?![\w@])
      | (?:[A-Za-z][\w-]*\.)+[A-Za-z][\w-]*:\d+(?![\w:])               # host and port, file and line
      | (?:[a-z0-9-]+\.)+(?:com|net|org|edu|gov|io|local|localdomain|internal|lan)(?![\w.-])
      | (?<![\w.])[A-Za-z]:\\{_REST}*                                    # paths
      | (?<![\w.])\\{_REST}+
      | (?<![^{_DELIMITERS}])/(?:{_REST}+(?<![:.])|(?![^\s\"']))
    )
    |"""
_TOKEN = re.compile(_SHAPE + _WORD_OR_MARK, re.VERBOSE)
_PLAIN_TOKEN = re.compile(_WORD_OR_MARK, re.VERBOSE)
_SHAPED = re.compile(r"[/\\@:<>~.]")
"""Matches the characters that can indicate a special token. Words without any of them take a faster code path."""
_DIGIT = re.compile(r"\d")
_NAME_AND_NUMBER = re.compile(r"([A-Za-z]{2,}[-_.]?)-?\d+")
_HEXADECIMAL = re.compile(r"[0-9a-fA-F]{6,}")
_VALUE_WITHOUT_DIGITS = re.compile(r"true|false|[a-f]{8,}", re.IGNORECASE)
"""Matches two kinds of value without digits: booleans, and hexadecimal numbers too long to be English words."""
_HEX_BYTES = frozenset(a + b for letters in ("abcdef", "ABCDEF") for a in letters for b in letters) - {"be"}
_NULLS = build_word_set("null nil none None NULL NaN nan")
_BEFORE_VALUES = frozenset("=:(")
"""After these tokens, a word such as `null` is a value and not a part of the message."""
_NUMBERS = re.compile(r"/?-?\d(?:[\d.:-]*\d)?")
_DATE_WORDS = build_word_set(
    "Mon Tue Wed Thu Fri Sat Sun Monday Tuesday Wednesday Thursday Friday Saturday Sunday Jan Feb Mar Apr May "
    "Jun Jul Aug Sep Oct Nov Dec January February March April June July August September October November "
    "December"
)
_UNITS = build_word_set(
    "B KB MB GB TB PB kB kb mb gb KiB MiB GiB TiB byte bytes Bytes ns us µs ms msec msecs s sec secs second "
    "seconds m min mins minute minutes h hr hrs hour hours d day days nanoseconds microseconds millis "
    "millisecond milliseconds % AM PM am pm UTC GMT CET CEST EET EEST BST MSK IST JST KST AEST AEDT EST EDT CST CDT "
    "MST MDT PST PDT"
)
"""The units and time zones that count as part of the preceding number, as in `900 ms` or `1.2 s`."""
_CONTEXTUAL = frozenset((VARIABLE, ")")) | _NULLS | _DATE_WORDS | _UNITS | _HEX_BYTES
"""Tokens whose treatment depends on the tokens before them."""


class LogTokeniser:
    """Splits log lines into tokens, using a bounded cache of the text that it has already split.

    Args:
        constants: Words that are never treated as variables, even if they look like variable values.
    """

    def __init__(self, constants: frozenset[str] = frozenset()) -> None:
        self._constants = constants
        # A piece is the text between two spaces. Most pieces are plain: their tokens do not depend on earlier ones.
        self._plain_pieces: dict[str, Form] = {}
        self._contextual_pieces: dict[str, Form] = {}

    def tokens(self, line: str) -> Form:
        """Return the words and punctuation of a line, without whitespace. Each run of variables becomes `<*>`."""
        tokens: list[str] = []
        unit_positions: list[int] = []
        plain_pieces = self._plain_pieces
        for piece in line[:MAX_CHARACTERS].split():
            plain_tokens = plain_pieces.get(piece)
            if plain_tokens is not None:
                tokens += plain_tokens
                continue
            for token in self._contextual_pieces.get(piece) or self._split_and_cache(piece):
                if token not in _CONTEXTUAL:
                    tokens.append(token)
                elif token == VARIABLE:
                    _append_variable(tokens)
                else:
                    _append_contextual(tokens, token, unit_positions)
        if len(line) > MAX_CHARACTERS or len(tokens) > MAX_TOKENS:
            return _truncate_tokens(tokens)
        return tuple(tokens)

    def _split_and_cache(self, piece: str) -> Form:
        is_number = _NUMBERS.fullmatch(piece) and piece not in self._constants
        tokens = (VARIABLE,) if is_number else self._split(piece)
        cache = self._plain_pieces if _CONTEXTUAL.isdisjoint(tokens) else self._contextual_pieces
        if len(cache) >= _MAX_CACHED_PIECES:
            cache.clear()
        cache[piece] = tokens
        return tokens

    def _split(self, piece: str) -> Form:
        tokens: list[str] = []
        pattern = _TOKEN if _SHAPED.search(piece) else _PLAIN_TOKEN
        for match in pattern.finditer(piece):
            text = match.group()
            group = match.lastgroup
            if group == "mark" or text in self._constants:
                tokens.append(text)
            elif group == "word":
                tokens.append(_token_of_word(text))
            else:
                tokens.append(VARIABLE)
        return tuple(tokens)


def _token_of_word(word: str) -> str:
    """Return a word, or `<*>` if it looks like a value. A numbered name such as `worker12` keeps its letters."""
    if _DIGIT.search(word):
        numbered = _NAME_AND_NUMBER.fullmatch(word)
        return numbered[1] + VARIABLE if numbered and not _HEXADECIMAL.fullmatch(word) else VARIABLE
    is_path = word.count("/") >= 2 or word.count("\\") >= 2
    return VARIABLE if is_path or _VALUE_WITHOUT_DIGITS.fullmatch(word) else word


def _append_variable(tokens: list[str]) -> None:
    """Append a variable, or merge it with the date or the variable before it."""
    while tokens and tokens[-1] in _DATE_WORDS:
        tokens.pop()
    if tokens and tokens[-1].endswith(VARIABLE):
        return
    if len(tokens) > 1 and tokens[-1] in JOINTS and tokens[-2] == VARIABLE:
        tokens.pop()
    else:
        tokens.append(VARIABLE)


def _append_contextual(tokens: list[str], token: str, unit_positions: list[int]) -> None:
    """Append a token, unless the token before it shows that it is a value or a part of one.

    Args:
        unit_positions: The positions in `tokens` at which a unit was left out. This function adds to it.
    """
    previous = tokens[-1] if tokens else ""
    if token in _NULLS and previous in _BEFORE_VALUES:
        _append_variable(tokens)
    elif not previous.endswith(VARIABLE):
        tokens.append(token)
    elif token in _UNITS:
        unit_positions.append(len(tokens))
    elif token == ")" and previous == VARIABLE and unit_positions[-2:] == [len(tokens) - 2, len(tokens)]:
        del tokens[-2:]  # The parentheses repeat an amount, as in `1293 bytes (1.26 KB)`.
    elif token not in _DATE_WORDS and token not in _HEX_BYTES:
        tokens.append(token)


def _truncate_tokens(tokens: list[str]) -> Form:
    """Return the first tokens of a long line, with one variable in place of the rest."""
    head = tuple(tokens[:MAX_TOKENS])
    return head if head[-1].endswith(VARIABLE) else (*head, VARIABLE)


def is_mark(token: str) -> bool:
    """Return whether a token is punctuation."""
    if token.isalnum() or token == VARIABLE:
        return False
    return not any(character.isalnum() for character in token)
