"""Decides which values are secrets, and converts between secrets and the references that stand for them."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from difflib import get_close_matches
from itertools import count, takewhile

from incident_commander.core.files.documents import (
    REFERENCE_KEY,
    BadContent,
    Content,
    KeyPath,
    SecretReference,
    is_under,
    list_keys,
    map_texts,
    walk_table_texts,
)
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.privacy.secret_names import is_secret_field
from incident_commander.core.privacy.secret_values import is_random
from incident_commander.core.store.encrypted import EncryptedKey

from .schema import REFERENCE_PATTERN, has_format, is_table

WrittenReferences = dict[str, dict[str, str]]
"""For each table, the references of each secret, by a keyed digest of its place and its value.

A plus sign is added to the digest for each further reference to the same secret, and a tilde for one from the API.
"""
PlacedText = tuple[tuple[str, ...], str]
"""A text, and the keys that lead to it."""
WRITTEN_REFERENCES = EncryptedKey("saved/secret references", WrittenReferences)

DESTINATIONS = (
    *("routes.people.*.notify", "routes.people.*.then.notify"),
    *("routes.people.*.urgent.notify", "routes.people.*.urgent.then.notify"),
    "routes.channels",
)
"""The places that hold Apprise URLs, phone numbers and email addresses."""
_SECRET_TEXTS = (
    *("routes.schedules.*.ical", "routes.schedules.*.ical_overrides"),
    *("resources.resources.url", "resources.resources.parameters.*.list"),
    *("mcp.servers.*.url", "mcp.servers.*.headers", "mcp.servers.*.env", "mcp.servers.*.args"),
)
"""The places whose type is a plain text, but which often contain a secret."""
_PUBLIC_TEXTS = (
    "hosts.hosts.*.host_key",
    "clusters.clusters.*.certificate_authority_data",
    "integrations.*.token_sha256",
)
_WITHOUT_SECRET = re.compile(r"((Bearer|Basic|Token) )?\$\{\w+\}|-[A-Za-z]|--[a-z-]+")
"""Matches a variable in the settings of an MCP server, and the name of an option."""
_PLAIN_REFERENCE = re.compile(r"env:\w+|file:(?!//)\S+|secretsmanager:\S+")
_REFERENCE_FORM = f'write a reference as {{ {REFERENCE_KEY} = "env:NAME" }}, or with file:PATH or secretsmanager:NAME'
_URL = re.compile(r"[\w+.-]+://(?P<host>[^/\s]*)(?P<rest>\S*)")


def is_secret_value(path: KeyPath, text: str) -> bool:
    """Return whether a text must not be shown: because of its type, its place, or what it looks like."""
    if not text or is_under(path, _PUBLIC_TEXTS):
        return False
    if has_format(path, "password") or path[-1] == "external_id":
        return True
    if is_under(path, ("settings.ai_parameters",)) and is_secret_field(list_keys(path)[-1], text):
        return True
    if is_under(path, _SECRET_TEXTS):
        return not _WITHOUT_SECRET.fullmatch(text)
    if is_under(path, DESTINATIONS):
        return "://" in text
    url = _URL.fullmatch(text.strip())
    if url and ("@" in url["host"] or "?" in url["rest"] or is_random(url["rest"])):
        return True
    return redact_secrets(text) != text


def replace_references(content: Content, path: KeyPath, resolve: Callable[[KeyPath, str], str]) -> Content:
    """Return a copy in which each reference is replaced by what `resolve` returns for its source."""
    if isinstance(content, list):
        return [replace_references(inner, (*path, number), resolve) for number, inner in enumerate(content)]
    if isinstance(content, str) and _is_plain_reference(path, content):
        raise BadContent(path, f"this text would be saved as the secret itself; {_REFERENCE_FORM}")
    if not isinstance(content, dict):
        return content
    if not _is_meant_as_reference(content) or is_table(path):
        return {key: replace_references(inner, (*path, key), resolve) for key, inner in content.items()}
    source = content.get(REFERENCE_KEY)
    if len(content) > 1 or not isinstance(source, str) or not re.fullmatch(REFERENCE_PATTERN, source):
        raise BadContent(path, _REFERENCE_FORM)
    return resolve(path, source)


def _is_plain_reference(path: KeyPath, text: str) -> bool:
    """Return whether a secret has the form of a reference's source. A program's argument may well have that form."""
    is_like_source = bool(_PLAIN_REFERENCE.fullmatch(text.strip()))
    return is_like_source and is_secret_value(path, text) and not is_under(path, ("mcp.servers.*.args",))


def _is_meant_as_reference(table: dict[str, Content]) -> bool:
    is_misspelt = len(table) == 1 and get_close_matches(REFERENCE_KEY, [key.lower() for key in table], cutoff=0.8)
    return REFERENCE_KEY in table or bool(is_misspelt)


def is_generated_source(path: KeyPath, source: str) -> bool:
    """Return whether an export could have generated a source for a place, at any position of its lists."""
    return re.sub(r"_+\d+", "", source) == re.sub(r"_+\d+", "", _generate_source(path))


def _generate_source(path: KeyPath) -> str:
    # A list's first entry has no number, so that `notify = "URL"` and `notify = ["URL"]` get the same name.
    words = "_".join(str(key + 1) if isinstance(key, int) else key for key in path if key != 0)
    return "env:SECRET_" + re.sub(r"[^A-Z0-9]+", "_", words.upper()).strip("_")


@dataclass(slots=True)
class SecretMasker:
    """Replaces secrets with references: the one that a secret already has, or else a variable named after the place.

    Attributes:
        seal: Returns a keyed digest.
        values: The secret of each source that has been used.
        sources: The sources of each secret. An export shows the first one, and earlier files may have the others.
        sent: The secret that each name from the API stands for, by that name and the keys of its place. An export
            never shows such a name, because applying the export on the server would then resolve it.
    """

    seal: Callable[[bytes], str]
    written: Mapping[str, Mapping[str, str]]
    values: dict[str, str] = field(default_factory=dict, repr=False)
    sources: dict[PlacedText, list[str]] = field(default_factory=dict, repr=False)
    sent: dict[str, dict[tuple[str, ...], str]] = field(default_factory=dict, repr=False)

    def mask(self, tables: Mapping[str, Content]) -> Content:
        """Return a copy of some tables without secrets."""
        # The remembered references come first, so that no generated name can take one of theirs.
        return map_texts(map_texts(dict(tables), (), self._use_written), (), self._use_generated)

    def find_secret_at(self, keys: tuple[str, ...], source: str) -> str:
        """Return the secret that a source stands for at a place, at any position of its lists, or an empty string."""
        secret = self.values.get(source, "")
        is_written_here = source in self.sources.get((keys, secret), ())
        return secret if is_written_here else self.sent.get(source, {}).get(keys, "")

    def list_written(self, path: KeyPath, text: str) -> list[str]:
        """Return the sources that are remembered for a text."""
        sources, digest = self.written.get(str(path[0]), {}), self._compute_digest(path, text)
        return list(takewhile(bool, (sources.get(digest + "+" * number, "") for number in count())))

    def build_references(self, table: str, content: Content, sources: Mapping[PlacedText, list[str]]) -> dict[str, str]:
        """Return what to remember for a table, so that each source follows its secret wherever that moves."""
        references = {
            self._compute_digest(keys, text) + "~": source
            for source, places in self.sent.items()
            for keys, text in places.items()
            if keys[0] == table
        }
        for path, text in walk_table_texts(table, content):
            for number, source in enumerate(dict.fromkeys(sources.get((list_keys(path), text), ()))):
                references[self._compute_digest(path, text) + "+" * number] = source
        return references

    def _compute_digest(self, path: KeyPath, text: str) -> str:
        return self.seal(f"reference {list_keys(path)} {text}".encode())[:32]

    def _use_written(self, path: KeyPath, text: str) -> Content:
        if name := self.written.get(str(path[0]), {}).get(self._compute_digest(path, text) + "~"):
            self.sent.setdefault(name, {})[list_keys(path)] = text
        sources = (source for source in self.list_written(path, text) if self.values.get(source, text) == text)
        references = [self._use(path, source, text) for source in sources]
        return references[0] if references else text

    def _use_generated(self, path: KeyPath, text: str) -> Content:
        if not is_secret_value(path, text) and not self.list_written(path, text):
            return text
        name = _generate_source(path)
        sources = (name if number == 1 else f"{name}__{number}" for number in count(1))
        unused = (source for source in sources if self.values.get(source, text) == text and source not in self.sent)
        return self._use(path, next(unused), text)

    def _use(self, path: KeyPath, source: str, text: str) -> SecretReference:
        self.values[source] = text
        self.sources.setdefault((list_keys(path), text), []).append(source)
        return SecretReference(self.sources[list_keys(path), text][0])
