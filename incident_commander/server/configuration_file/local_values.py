"""Finds the values that concern the server's own machine, resolves their paths, and refuses them from the API."""

import os
import re
from collections.abc import Set
from pathlib import Path

from incident_commander.core.entries import NotSaved
from incident_commander.core.files.documents import (
    BadContent,
    Content,
    KeyPath,
    is_under,
    list_keys,
    map_texts,
    walk_table_texts,
    walk_values,
)
from incident_commander.oncall.channels.url_entry import validate_channel_url

from ..operating.parts import ESSENTIAL
from .references import DESTINATIONS, PlacedText, is_secret_value
from .schema import has_format

_PATH_FORMATS = ("path", "file-path", "directory-path")
_LOG_FILES = ("topology.services.*.logs",)
_PROGRAMS = ("mcp.servers.*.command", "mcp.servers.*.args")
_ACCESS_SETTINGS = (
    *ESSENTIAL,
    *("slack_approvers", "slack_signing_secret", "pagerduty_webhook_secrets"),
    *("push_services", "runbook_urls", "runbook_headers", "runbook_secrets", "plugin_live_actions"),
)
_SERVER_ONLY = {
    "a program": (*_PROGRAMS, "mcp.servers.*.env", "settings.disabled_plugins", "settings.plugin_options"),
    "a local path": (*_LOG_FILES, "topology.services.*.journal"),
    "a reference to a secret": (
        *("resources.resources.secret", "clusters.clusters.*.context", "clusters.clusters.*.in_cluster"),
        *("settings.voter_keys", "settings.prometheus_sigv4"),
    ),
    "an access setting": ("accounts", "alert_intake", *(f"settings.{name}" for name in _ACCESS_SETTINGS)),
}
"""What only the server's own files may change, besides every key whose type is a path."""
_ADDRESS_KEY = re.compile(r"ai|(.*_)?(urls?|server|address|site|endpoint|ca|certificate|tls|proxy)(_.*)?")
"""Matches the keys that decide who receives the secrets next to them."""
_APPRISE_URLS = (*DESTINATIONS, "channels", "channel_templates")
_EXAMPLE_RECIPIENTS = {"{phone}": "%2B14155550123", "{email}": "ana%40example.com", "{id}": "123456789"}
_ON_THE_SERVER = "Run `incident-commander config apply` on the server, without --server"


def resolve_local_paths(table: str, content: Content, folder: Path) -> Content:
    """Return a copy of a table in which the relative paths start in a folder."""

    def resolve(path: KeyPath, text: str) -> str:
        if not text or text.startswith(("/", "~", "$")):
            return text
        resolved = os.path.normpath(folder.absolute() / text)
        if is_under(path, _PROGRAMS):
            is_path = ("/" in text or ("." in text and "args" in path)) and os.path.exists(resolved)
        else:
            is_log_file = is_under(path, _LOG_FILES) and list_keys(path)[-1] in ("logs", "path")
            is_path = is_log_file or has_format(path, *_PATH_FORMATS)
        return resolved if is_path else text

    return map_texts(content, (table,), resolve)


def require_safe_from_api(table: str, before: Content, after: Content, sent: Set[PlacedText]) -> None:
    """Raise BadContent if a change may only be made on the server. Nothing in `after` has been validated or opened.

    Args:
        sent: The texts that the request itself contains, unlike the secrets that it takes from the installation.
    """
    old, new = _list_server_only(table, before), _list_server_only(table, after)
    for identity, (path, kind, _) in (*new.items(), *old.items()):
        if identity not in old or identity not in new or old[identity][2] != new[identity][2]:
            raise BadContent(path, f"it is {kind}, which cannot be changed through the API. {_ON_THE_SERVER}")
    texts_before, texts_after = dict(walk_table_texts(table, before)), dict(walk_table_texts(table, after))
    _require_remote_channels(texts_before, texts_after)
    _require_secrets_stay(texts_before, texts_after, sent)


def _list_server_only(table: str, content: Content) -> dict[object, tuple[KeyPath, str, Content]]:
    values: dict[object, tuple[KeyPath, str, Content]] = {}
    for path, value in walk_values(content, (table,)):
        if len(path) > 1 and (kind := _describe_server_only(path, value)):
            # An entry of a list may move, but none of its keys may change, because they say how the value is used.
            is_in_entry = len(path) > 3 and isinstance(path[2], int)
            values[(path[3:], repr(content[path[1]][path[2]])) if is_in_entry else path] = (path, kind, value)
    return values


def _describe_server_only(path: KeyPath, value: Content) -> str:
    text = value.strip() if isinstance(value, str) else ""
    if has_format(path, *_PATH_FORMATS) or (path[0] == "repositories" and _is_clone(path, text)):
        return "a local path"
    if path[0] == "mcp" and "${" in text:
        return "a reference to a secret"
    return next((kind for kind, patterns in _SERVER_ONLY.items() if is_under(path, patterns)), "")


def _is_clone(path: KeyPath, text: str) -> bool:
    return path[2:] in ((), ("repository",)) and text.startswith(("/", "~"))


def _require_remote_channels(before: dict[KeyPath, str], after: dict[KeyPath, str]) -> None:
    """Refuse a new Apprise URL that would use the server's files or programs."""
    known = {(list_keys(path), text) for path, text in before.items()}
    for path, url in after.items():
        if "://" not in url or not is_under(path, _APPRISE_URLS) or (list_keys(path), url) in known:
            continue
        for placeholder, example in _EXAMPLE_RECIPIENTS.items() if path[0] == "channel_templates" else ():
            url = url.replace(placeholder, example)
        try:
            validate_channel_url(url)
        except NotSaved as error:
            raise BadContent(path, f"the URL is not accepted through the API. {error}") from None


def _require_secrets_stay(before: dict[KeyPath, str], after: dict[KeyPath, str], sent: Set[PlacedText]) -> None:
    """Refuse a new address next to a secret that the caller has not shown to know."""
    changed = {(list_keys(path), text): path for path, text in (*before.items(), *after.items())}
    old, new = ({(list_keys(path), text) for path, text in texts.items()} for texts in (before, after))
    addresses = [changed[placed] for placed in sorted(old ^ new) if _is_address(changed[placed])]
    if not addresses:
        return
    for path, text in after.items():
        address = next((address for address in addresses if _belongs_with(path, address)), None)
        if address is None or not ("${" in text or is_secret_value(path, text)):
            continue
        if "${" in text or (list_keys(path), text) not in sent:
            problem = f"this stored secret would be sent to a new {list_keys(address)[-1]}"
            raise BadContent(path, f"{problem}. Send the secret's value too, or apply the file on the server")


def _is_address(path: KeyPath) -> bool:
    is_setting_or_entry = path[0] == "settings" or (path[0] in ("mcp", "clusters") and len(path) > 3)
    key = path[1] if path[0] == "settings" else path[-1]
    return is_setting_or_entry and bool(_ADDRESS_KEY.fullmatch(str(key))) and not has_format(path, "password")


def _belongs_with(path: KeyPath, address: KeyPath) -> bool:
    """Return whether two values belong to one system: to one entry, or to settings that begin with the same word."""
    if path[0] == "settings":
        return str(path[1]).partition("_")[0] == str(address[1]).partition("_")[0]
    return path[:3] == address[:3]
