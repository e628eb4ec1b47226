"""Decides which part of an environment variable's value is safe to show."""

import re
from functools import lru_cache

from .redaction import redact_secrets
from .secret_patterns import HIDDEN

SECRET_NAME = re.compile(r"pass|pwd|secret|token|key|credential|auth|salt|seed|private|(?:^|[_-])(?:pin|pw|code)", re.I)
_SETTING = re.compile(r"\d{1,5}(?:\.\d{1,3})?(?:ms|[smh%]|[kmg]i?b?)?|true|false|on|off|debug|info|warn|error", re.I)
_ADDRESS_NAME = re.compile(
    r"(?:host(?:name)?|addr(?:ess(?:es)?)?|ur[li]|endpoint|server|broker|upstream)s?(?:_\d+)?$", re.I
)
_LOGIN_NAME = re.compile(r"user|login|account|cred", re.I)
_HOST = r"[a-z0-9][a-z0-9.-]{0,252}"
_SCHEME = r"(?:jdbc:)?[a-z][a-z0-9+]{0,20}://"
_ADDRESS = re.compile(
    rf"(?P<scheme>{_SCHEME})?(?P<login>[^/?#\s]*@)?"
    rf"(?P<hosts>{_HOST}:\d{{1,5}}(?:,{_HOST}:\d{{1,5}})*|{_HOST}(?:,{_HOST})*)(?P<rest>[/?#;,][^@]*)?"
)
"""A pattern for network addresses.

It does not match if an `@` follows the hosts, because what looks like a host could then be part of a password.
"""
_NEXT_URL = re.compile(rf",(?={_SCHEME})")


def is_setting(name: str, value: str) -> bool:
    """Return whether a value is a harmless setting, such as a small number, a duration, a size or a switch.

    The variable's name must not suggest a secret.
    """
    return bool(_SETTING.fullmatch(value)) and not SECRET_NAME.search(name)


@lru_cache(maxsize=16384)
def extract_public_value(name: str, value: str) -> str:
    """Return the part of a variable's value that is safe to show, or an empty string if there is none.

    Harmless settings are returned whole. Addresses keep their scheme, host and port, while the user name, password,
    path and query are replaced with `HIDDEN`.
    """
    if is_setting(name, value):
        return value
    is_address = _ADDRESS_NAME.search(name) is not None
    if SECRET_NAME.search(name) and not is_address:
        return ""
    shown = []
    for url in _NEXT_URL.split(value):
        found = _ADDRESS.fullmatch(url)
        if found is None:
            return ""
        scheme, login, hosts, rest = found.groups("")
        has_port = ":" in hosts and (is_address or not _LOGIN_NAME.search(name))
        if not (scheme or has_port or (is_address and not login and not rest)) or redact_secrets(hosts) != hosts:
            return ""
        shown.append(f"{scheme}{login and f'{HIDDEN}@'}{hosts}{rest if rest in ('', '/') else f'/{HIDDEN}'}")
        if len(rest) > 1:
            break
    return ",".join(shown)
