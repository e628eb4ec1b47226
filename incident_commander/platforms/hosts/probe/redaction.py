"""Hides secrets. A setting is judged by the words of its name, and any other text by how random it looks."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

from .limits import MAX_DIFF_LINE_CHARACTERS

KEY_START = re.compile(r"-----BEGIN [A-Z0-9 ]{0,30}PRIVATE KEY")
KEY_END = re.compile(r"-----END [A-Z0-9 ]{0,30}PRIVATE KEY")


HIDDEN = "[hidden]"
SECRET_WORD = re.compile(
    r"(?:(?<!by)(?<!com)pass(?:w(?:or)?ds?|phrase|code)?|pwd?|secrets?|cred(?:ential)?s?|salt|authtok|^psk|^pin)$"
)
MAYBE_SECRET_WORD = re.compile(r"keys?$|tokens?$|auth$|^authorization$|^bearer$|community$|^cookie$|^jwt$")
"""Settings with these words often hold a number or a path, such as `max_tokens` and `ssl_certificate_key`."""
DESCRIBING_WORDS = frozenset((
    "file", "path", "dir", "directory", "size", "length", "bytes", "bits", "timeout", "ttl", "lifetime", "expiry",
    "interval", "seconds", "ms", "days", "age", "limit", "count", "retries", "type", "method", "methods", "mode",
    "mechanism", "mechanisms", "algorithm", "encryption", "plugin", "provider", "backend", "policy", "format",
    "enabled", "required", "host", "port", "url", "endpoint", "user", "username", "name", "prefix", "zone",
    "serializer", "deserializer",
))  # fmt: skip
"""A setting whose name ends in one of these words describes a secret, and is not one itself."""
WEB_SERVER_DIRECTIVE = re.compile(
    r"(?:proxy|fastcgi|uwsgi|scgi|grpc|memcached)_(?:pass(?:_\w+)?|cache_key)\s+|auth_(?:basic|request)\s+"
    r"|ProxyPass(?:Match|Reverse\w*|Inherit|InterpolateEnv)?\s+"
)
"""Directives that only sound secret. With `=` or `:` after it, such a name belongs to another program."""
HAPROXY_SERVER = re.compile(r"\s*server\s+\S+\s+\S+:\d+\s")
"""In such a line, `cookie` is followed by the server's label, which every visitor gets."""
SETTING = re.compile(r"(?<![\w.-])([\w.-]+)(?:\[\d*\])?\\*['\"\]]{0,2}(\s*(?:=>|</\w+>|[+?:]?=|[:,>(])\s*|\s+|$)")
VALUE_LINE = re.compile(r"(?i)[\s{-]*[\"<]?(value|default|string)[\"\s]*[:=>]\s*")
"""The start of a line with the value of a setting that another line names."""
NAME_LINE = re.compile(r"(?i)(?:^[\s{-]*[\"<]?|\s)(?:name|key|variable)[\"\s]*[:=>\"]")
MAX_LINES_FROM_NAME = 4
"""How far below its name a value may be, with a type or a description in between."""
VALUE_BEFORE_NAME = re.compile(
    r"""(?i)\bvalue["']?\s?[:=]\s?("[^"]*"|'[^']*'|[^\s,]+)[^<>{}]{0,80}?\b(?:name|key)["']?\s?[:=]\s?["']?([\w.:-]+)"""
)
NAME_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
SWITCH = re.compile(r"(?i)['\"]?(?:|[01]|on|off|yes|no|true|false|none|null|\{)['\"]?[;,]?")
NUMBER = re.compile(r"['\"]?\d{1,7}[a-zA-Z]{0,2}['\"]?[;,]?")
PATH = re.compile(r"['\"]?/[a-z][a-z0-9_.-]*(?:/[a-z0-9][a-z0-9_.-]*)+['\"]?[;,]?")
JSON_NUMBERS_AFTER_STRING = re.compile(r'"(?:\\.|[^"\\])*"((?:, ?"\w+": ?(?:\d{1,7}|true|false))*[ },]*)')
PAIRS = re.compile(r"\s*[\w.-]+ = (?:\w+=[^\s'\"\\]+ +)+\w+=[^\s'\"\\]+")
"""A line such as PgBouncer's `app = host=db password=x pool_size=5`, in which a space certainly ends a value."""
NUMBERS_AFTER_WORD = re.compile(r"\S+(?: +\S+)*?((?: +\w+=\d{1,7})+)")
BLOCK_ENTRY = re.compile(r"\s*(['\"]?)(\w[\w.-]*)\1(?::\s|\s*=)\s*(\S.*)?")
BLOCK_OPENERS = ("", "[", "(", "{")
QUOTED_TEXT = re.compile(r"(\"{3}|'{3}|(?<!\w)[\"'])(?:\\.|(?!\1).)*(\1)?")
HERE_DOCUMENT = re.compile(r"<<[<~-]? ?['\"]?(\w+)['\"]?$")
CREDENTIALS = tuple(map(re.compile, (
    r"://([^\s/@:]{0,128}:\S{1,256}|[^\s/@]{1,256})@",  # in a URL
    r"://([^\s/@:]{0,128}:(?!\d+[/\s;'\"]).{1,256})@",  # the same with spaces, unless a port follows the colon
    r":(.{1,256})@(?:tcp|unix)\(",  # in Go's address of a database
    r"(\$\w{1,8}\$[^\s'\"]{8,})",  # a password hash
    r"\s>([^\s/&=|-]\S*)", r"^\W*user\s.*?\s['\"]?>(.+)",  # in Redis's ACL
    r"\s(?:-u|--user)[\s=]*(['\"]?[^\s:]*:.+)",  # curl's user
    r"\b(?:mysql|mariadb|sshpass)\S*\s(?:.*?\s)??-p(.+)", r"\bredis-cli\s(?:.*?\s)??-a\s(.+)",
    r"\b(?:login|mongo\w*)\s(?:.*?\s)??-p\s(.+)", r"\bldap[a-z]+\s(?:.*?\s)??-w(.+)",
    r"\b(?:sqlcmd|bcp|ipmitool|zip|unzip|mosquitto_[ps]ub)\s(?:.*?\s)??-P(.+)",
    r"\bsnmp[a-z]+\s(?:.*?\s)??-[cAX]\s(.+)",
    r"(?i)^\s*(?:createUser|com2sec6?|trap2?sink|informsink)\s+\S+\s+(.+)",  # in snmpd's configuration
    r"\bIDENTIFIED\s(?:WITH\s\S+\s)?(?:BY|AS)\s(.+)", r"\bidentified\s(?:with\s\S+\s)?by\s(['\"].+)",
    r"(?<![\w/.-])(?!mailto:|sips?:)[\w.-]{1,64}:([^\s/]\S{2,127})@(?!sha\d+:)[\w(/]",  # a login without a scheme
    r"(?<![\w/.@-])[\w$#]{1,64}/([^\s/]{3,128})@(?!sha\d+:|v?\d+\.\d+(?:\.\d+)?(?![.\d]))[\w(/]",  # Oracle's
    r"^[\w.*-]+:(?:\d{4,5}|\*):[\w*-]+:[\w*.-]+:(.+)",  # as in .pgpass
    r"^\[[\w.-]+\](?::\d+)?\s+[^\s:]+:(.+)",  # as in Postfix's table of logins
    r'^"[^"]+"\s+(".+")\s*$',  # as in PgBouncer's list of users
    r"[?&](?:sig|code)=([^\s&]+)", r"hooks\.slack\.com/\w+/(\S+)", r"\b((?:AKIA|ASIA)[A-Z0-9]{16})\b",
    r"\b(?:gh[pousr]_|github_pat_|gl[a-z]{2,5}[_-]|xox[a-z]-|[sr]k_(?:live|test)_|sk-|hv[sb]\.|npm_|hf_)"
    r"((?=[a-z_-]*[A-Z\d])[\w-]{20,})",
)))  # fmt: skip
"""Credentials that no setting names. The first group of each pattern is hidden."""
LONG_WORD = re.compile(r"[\w+/-]{20,}")
CHARACTER_CHANGE = re.compile(r"(?=[a-z][A-Z]|[a-zA-Z]\d|\d[a-zA-Z])")
MIN_RANDOM_CHANGES = 0.18
"""The share of a word's characters at which it changes between digits, small letters and capitals. Keys have 0.4."""
MAX_SEARCHED_CHARACTERS = 1_000
"""A longer line is searched for credentials in overlapping pieces, because some patterns are slow on long text."""
SEARCH_OVERLAP_CHARACTERS = 400

Span = tuple[int, int]


class SecretSetting(NamedTuple):
    """A setting with a secret name. Its value is the whole rest of the line, because each format ends it elsewhere."""

    name: str
    value: str
    start: int
    is_harmless: bool


class Block(NamedTuple):
    """The indented lines below a secret setting. They are settings if it has no value, and otherwise continue it."""

    indent: int
    setting: SecretSetting


def redact_lines(lines: Sequence[str]) -> list[str]:
    """Hide the values of secret settings, the lines that continue them, and whatever looks like a key."""
    shown = []
    block: Block | None = None
    last_line_pattern = ""
    for number, line in enumerate(lines):
        if last_line_pattern:
            shown.append(HIDDEN)
            last_line_pattern = "" if re.search(last_line_pattern, line) else last_line_pattern
            continue
        secret = _value_of_secret(lines, number) or _secret_setting(line)
        if block and _is_in_block(line, block):
            spans = [] if _is_ordinary_in_block(line, block, secret) else [(_indent_of(line), len(line))]
        else:
            spans, block = _value_spans(line, secret), _block_below(line, secret)
        hidden_from = next((start for start, end in spans if end == len(line)), len(line))
        credentials = _credential_spans_in_pieces(line[: hidden_from + MAX_SEARCHED_CHARACTERS])
        shown.append(_with_hidden(line, [*spans, *credentials]))
        last_line_pattern = _end_of_open_value(line, secret)
    return shown


def _value_of_secret(lines: Sequence[str], number: int) -> SecretSetting | None:
    """Return the value in a line, if a line nearby gives it a secret name."""
    line = lines[number]
    start = VALUE_LINE.match(line)
    if start is None:
        return None
    above = lines[max(0, number - MAX_LINES_FROM_NAME) : number][::-1]
    below = lines[number + 1 : number + 2]
    naming = [
        *above[:1],
        next((other for other in above if NAME_LINE.search(other) or VALUE_LINE.match(other)), ""),
        *(other for other in below if NAME_LINE.match(other) and not other.lstrip().startswith(("-", "<key"))),
    ]
    if any(_secrecy(found[1]) for other in naming for found in SETTING.finditer(NAME_LINE.sub(" ", other))):
        return SecretSetting(start[1], line[start.end() :].strip(), start.end(), is_harmless=False)
    return None


def _secret_setting(line: str) -> SecretSetting | None:
    """Return the first secret setting in a line."""
    for setting in SETTING.finditer(line):
        name, separator = setting.groups()
        is_label = setting[0] == "cookie " and HAPROXY_SERVER.match(line)
        if separator and _secrecy(name) and not is_label and not WEB_SERVER_DIRECTIVE.fullmatch(setting[0]):
            value = line[setting.end() :].strip()
            return SecretSetting(name, value, setting.end(), _is_harmless(name, value))
    return None


def _is_harmless(name: str, value: str) -> bool:
    if SWITCH.fullmatch(value):
        return True
    if _secrecy(name) != "maybe":
        return False
    last_word = _words_of(name)[-1]
    is_amount = last_word.endswith("s") or not MAYBE_SECRET_WORD.search(last_word)  # `max_tokens`, but not `api_key`
    return bool(PATH.fullmatch(value) or (is_amount and NUMBER.fullmatch(value)))


def _value_spans(line: str, secret: SecretSetting | None) -> list[Span]:
    if secret is None or secret.is_harmless:
        return []
    return [(secret.start, len(line.rstrip()) - len(_harmless_ending(line, secret)))]


def _harmless_ending(line: str, secret: SecretSetting) -> str:
    """Return the numeric settings at the end of a line, if its format leaves no doubt that the secret has ended."""
    if len(line) > MAX_DIFF_LINE_CHARACTERS:
        return ""
    ending = None
    if line[: secret.start].rstrip().endswith('":'):
        ending = JSON_NUMBERS_AFTER_STRING.fullmatch(secret.value)
    elif PAIRS.fullmatch(line) and PAIRS.fullmatch(line[: secret.start + 1]):
        ending = NUMBERS_AFTER_WORD.fullmatch(secret.value)
    return ending[1] if ending and not _secret_setting(ending[1]) else ""


def _end_of_open_value(line: str, secret: SecretSetting | None) -> str:
    """Return a pattern for the last line of a secret that goes on below this line, or an empty string."""
    if KEY_START.search(line) and not KEY_END.search(line):
        return KEY_END.pattern
    if secret is None or _is_comment(line):
        return ""
    if quote := next((text[1] for text in QUOTED_TEXT.finditer(line) if not text[2]), ""):
        return rf"(?<![\\{quote[0]}]){quote}(?!{quote[0]})"
    if secret.value.endswith("\\"):
        return r"(?<!\\)$"
    if document := HERE_DOCUMENT.search(secret.value):
        return rf"^\s*{document[1]}\b"
    closing_tag = f"</{secret.name}>"
    is_open_element = f"<{secret.name}>" in line and closing_tag not in line
    return re.escape(closing_tag) if is_open_element else ""


def _is_comment(line: str) -> bool:
    return line.lstrip().startswith(("#", ";", "//"))


def _block_below(line: str, secret: SecretSetting | None) -> Block | None:
    if secret is None or _is_comment(line):
        return None
    is_section = secret.value == "{" and not re.search("[=:]", line)  # such as nginx's `location /auth {`
    if is_section or (secret.is_harmless and secret.value not in BLOCK_OPENERS):
        return None
    return Block(len(line) - len(re.sub(r"^\s*(?:- +)?", "", line)), secret)


def _indent_of(line: str) -> int:
    return len(line) - len(line.lstrip())


def _is_in_block(line: str, block: Block) -> bool:
    if _indent_of(line) > block.indent or not line.strip():
        return True
    is_item = line.lstrip().startswith(("- ", '"', "'")) and not BLOCK_ENTRY.fullmatch(line)
    return is_item and _indent_of(line) == block.indent and block.setting.value in BLOCK_OPENERS


def _is_ordinary_in_block(line: str, block: Block, secret: SecretSetting | None) -> bool:
    has_settings = block.setting.value in BLOCK_OPENERS
    if not line.strip() or (has_settings and not line.strip(" \t{}[](),;")):
        return True
    entry = BLOCK_ENTRY.fullmatch(line)
    if entry is None or not has_settings or (secret and not secret.is_harmless):
        return False
    value = (entry[3] or "").strip()
    if not value or _secrecy(block.setting.name) != "maybe":
        return bool(value and SWITCH.fullmatch(value))
    is_description = not DESCRIBING_WORDS.isdisjoint(_words_of(entry[2])[-1:]) and " " not in value
    return is_description or any(pattern.fullmatch(value) for pattern in (SWITCH, NUMBER, PATH))


def _credential_spans(line: str) -> Iterator[Span]:
    yield from (found.span(1) for pattern in CREDENTIALS for found in pattern.finditer(line))
    yield from (found.span(1) for found in VALUE_BEFORE_NAME.finditer(line) if _secrecy(found[2]))
    yield from (word.span() for word in LONG_WORD.finditer(line) if _looks_random(word[0]))


def _credential_spans_in_pieces(line: str) -> Iterator[Span]:
    """Yield the credentials in a line. One that reaches the end of its piece may go on, so the rest is hidden too."""
    for offset in range(0, len(line), MAX_SEARCHED_CHARACTERS - SEARCH_OVERLAP_CHARACTERS):
        for start, end in _credential_spans(line[offset : offset + MAX_SEARCHED_CHARACTERS]):
            yield offset + start, offset + end if end < MAX_SEARCHED_CHARACTERS else len(line)
        if offset + MAX_SEARCHED_CHARACTERS >= len(line):
            return


def _with_hidden(line: str, spans: Iterable[Span]) -> str:
    """Return a line without some parts. All were found in the original, so none can mask another."""
    shown, position = "", 0
    for start, end in sorted(spans):
        if position <= start < len(line):
            shown += line[position:start] + HIDDEN
        if start < len(line):
            position = max(position, end)
    return shown + line[position:]


@lru_cache(maxsize=4096)
def _secrecy(name: str) -> str:
    """Return `secret`, `maybe` or an empty string for the name of a setting."""
    words = _words_of(name)
    if not words or words[-1] in DESCRIBING_WORDS:
        return ""
    if any(map(SECRET_WORD.search, words)):
        return "secret"
    return "maybe" if any(map(MAYBE_SECRET_WORD.search, words)) else ""


def _words_of(name: str) -> list[str]:
    return [word.lower() for word in NAME_WORD.findall(name)]


def _looks_random(word: str) -> bool:
    return any(map(str.isdigit, word)) and len(CHARACTER_CHANGE.findall(word)) >= MIN_RANDOM_CHANGES * len(word)
