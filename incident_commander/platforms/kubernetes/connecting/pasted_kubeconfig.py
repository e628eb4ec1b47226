"""Takes an address and credentials from a kubeconfig that an admin has pasted.

The text is untrusted. It is never stored or given to the Kubernetes client, and errors point to its lines by number
instead of quoting them, because any part of it may be a secret.
"""

from collections.abc import Collection
from dataclasses import dataclass, field

import yaml  # type: ignore[import-untyped]
from pydantic import ValidationError

from incident_commander.core.entries import NotSaved

from ..client.clusters_file import ClusterSettings

MAX_KUBECONFIG_CHARACTERS = 256_000
"""The size limit, which has room for about 40 clusters with client certificates."""
MAX_DEPTH = 16
"""The limit on nested lists and mappings. A kubeconfig needs 7."""
MAX_NODES = 10_000
"""The limit on keys and values, which bounds the time for parsing. A context with its cluster and user has 50."""
MAX_CONTEXT_CHARACTERS = 120
"""How much of a context's name is shown. The name that EKS gives to a context is an ARN."""

_USE_COMMAND = "Apply the manifest, and paste the kubeconfig that the command above prints."
_USE_TOKEN = f"Use the token of the manifest's service account instead. {_USE_COMMAND}"
_IMPERSONATES = f"impersonates another user, which is not accepted here. {_USE_TOKEN}"
_HAS_PASSWORD = f"is for a login with a password, which Kubernetes no longer accepts. {_USE_TOKEN}"
_NAMES_FILE = "names a file, and a pasted kubeconfig cannot read this server's files."
_REFUSALS = {
    "exec": f"runs a program to log in, as is usual for EKS, GKE and AKS. A pasted kubeconfig cannot. {_USE_TOKEN}",
    "auth-provider": f"logs in through another service, which is not accepted here. {_USE_TOKEN}",
    "tokenFile": f"{_NAMES_FILE} {_USE_TOKEN}",
    "certificate-authority": f"{_NAMES_FILE} {_USE_COMMAND}",
    "client-certificate": f"{_NAMES_FILE} {_USE_TOKEN}",
    "client-key": f"{_NAMES_FILE} {_USE_TOKEN}",
    "proxy-url": "sends requests through a proxy. Remove it, and set HTTPS_PROXY on this server if it needs one.",
    "insecure-skip-tls-verify": (
        "would let anybody on the network read the credentials. Replace it with `certificate-authority-data`."
    ),
    **dict.fromkeys(("as", "as-uid", "as-groups", "as-user-extra"), _IMPERSONATES),
    **dict.fromkeys(("username", "password"), _HAS_PASSWORD),
}
"""Why each of these keys is refused, and what to do instead. The text continues "The key `exec` in line 9"."""

_TOP_KEYS = ("apiVersion", "kind", "preferences", "current-context", "contexts", "clusters", "users")
_SAVED_KEYS = {
    "cluster": ("server", "tls-server-name", "certificate-authority-data"),
    "user": ("token", "client-certificate-data", "client-key-data"),
}
"""The keys that are saved. The clusters file has the same keys, with underscores."""
_IGNORED_KEYS = ("extensions", "disable-compression", "namespace")

_Fields = dict[str, yaml.Node]


@dataclass(frozen=True, slots=True)
class PastedLogin:
    """The part of a kubeconfig that is used.

    Attributes:
        keys: The address and the credentials, as valid keys of a cluster in the clusters file.
        context: The name of the context that they come from.
    """

    keys: dict[str, str] = field(repr=False)
    context: str
    has_other_contexts: bool


def parse_pasted_kubeconfig(text: str) -> PastedLogin:
    """Return the login of the current context. Raises NotSaved. Neither the network nor the disk is used."""
    document = _read_fields(_parse_yaml(text), _TOP_KEYS)
    contexts = _list_entries(document, "context")
    name = _read_text(document.get("current-context"))
    if not name and len(contexts) == 1:
        name = contexts[0][0]
    if not name:
        raise NotSaved(f"The kubeconfig has no `current-context`. {_USE_COMMAND}")
    context = _read_fields(_find_entry(document, "context", name), _SAVED_KEYS)
    keys: dict[str, str] = {}
    for kind, saved_keys in _SAVED_KEYS.items():
        fields = _read_fields(_find_entry(document, kind, _read_text(context.get(kind))), saved_keys)
        keys |= {key.replace("-", "_"): _read_text(fields.get(key)) for key in saved_keys}
    login = _validate_login({key: value for key, value in keys.items() if value})
    shown_name = "".join(filter(str.isprintable, name))[:MAX_CONTEXT_CHARACTERS]
    return PastedLogin(login, shown_name, has_other_contexts=len(contexts) > 1)


def _parse_yaml(text: str) -> yaml.Node:
    """Return the syntax tree. No Python object is constructed from it, so a tag has no effect."""
    if len(text) > MAX_KUBECONFIG_CHARACTERS:
        raise NotSaved(f"The kubeconfig has more than {MAX_KUBECONFIG_CHARACTERS:,} characters. {_USE_COMMAND}")
    try:
        _require_bounded(text)
        root = yaml.compose(text, yaml.BaseLoader)
    except NotSaved:
        raise
    except (yaml.YAMLError, ValueError, OverflowError) as error:  # The last two come from escapes such as \UFFFFFFFF.
        mark = getattr(error, "problem_mark", None)
        place = f" in line {mark.line + 1}" if mark else ""
        raise NotSaved(
            f"The kubeconfig is not valid YAML{place}. Copy all of it again, with its indentation."
        ) from None
    if not isinstance(root, yaml.MappingNode):
        raise NotSaved(f"This is not the text of a kubeconfig. {_USE_COMMAND}")
    return root


def _require_bounded(text: str) -> None:
    depth = 0
    for count, event in enumerate(yaml.parse(text, yaml.BaseLoader)):
        if isinstance(event, yaml.AliasEvent):
            raise NotSaved(f"The kubeconfig has a YAML alias in line {_get_line(event)}. Write out its value instead.")
        if isinstance(event, yaml.CollectionStartEvent):
            depth += 1
        elif isinstance(event, yaml.CollectionEndEvent):
            depth -= 1
        if depth > MAX_DEPTH or count > MAX_NODES:
            raise NotSaved(f"The kubeconfig has too many entries, or they are nested too deeply. {_USE_COMMAND}")


def _list_entries(document: _Fields, kind: str) -> list[tuple[str, yaml.Node | None]]:
    """Return the name and the unchecked content of each context, cluster or user."""
    entries = document.get(f"{kind}s")
    if not isinstance(entries, yaml.SequenceNode):
        raise NotSaved(f"The kubeconfig has no list of `{kind}s`. {_USE_COMMAND}")
    named = [_read_fields(entry, ("name", kind)) for entry in entries.value]
    return [(_read_text(fields.get("name")), fields.get(kind)) for fields in named]


def _find_entry(document: _Fields, kind: str, name: str) -> yaml.Node:
    matches = [content for entry_name, content in _list_entries(document, kind) if entry_name == name]
    if len(matches) != 1 or matches[0] is None:
        raise NotSaved(f"The kubeconfig must define its current {kind} exactly once. {_USE_COMMAND}")
    return matches[0]


def _read_fields(node: yaml.Node, known_keys: Collection[str]) -> _Fields:
    """Return the values of a mapping by their keys. Raises NotSaved for a key that is refused, unknown or repeated."""
    if not isinstance(node, yaml.MappingNode):
        raise NotSaved(f"The kubeconfig needs keys with values in line {_get_line(node)}. {_USE_COMMAND}")
    fields: _Fields = {}
    for key_node, value in node.value:
        key, line = _read_text(key_node), _get_line(key_node)
        if key in _REFUSALS:
            if _is_switched_on(value):
                raise NotSaved(f"The key `{key}` in line {line} of the kubeconfig {_REFUSALS[key]}")
        elif key in fields or (key not in known_keys and key not in _IGNORED_KEYS):
            raise NotSaved(f"The kubeconfig has an unknown or repeated key in line {line}. {_USE_COMMAND}")
        fields[key] = value
    return fields


def _is_switched_on(node: yaml.Node) -> bool:
    return not isinstance(node, yaml.ScalarNode) or _read_text(node) not in ("", "false")


def _read_text(node: yaml.Node | None) -> str:
    if node is None:
        return ""
    if not isinstance(node, yaml.ScalarNode):
        raise NotSaved(f"The kubeconfig needs a single value in line {_get_line(node)}. {_USE_COMMAND}")
    return "" if node.value in ("null", "~") else str(node.value).strip()


def _get_line(item: yaml.Node | yaml.Event) -> int:
    return int(item.start_mark.line) + 1


def _validate_login(keys: dict[str, str]) -> dict[str, str]:
    if "server" not in keys:
        raise NotSaved(f"The kubeconfig's cluster has no `server`. {_USE_COMMAND}")
    if {"REDACTED", "DATA+OMITTED"} & set(keys.values()):
        raise NotSaved(f"kubectl has left the credentials out of this kubeconfig. {_USE_COMMAND}")
    if not keys.keys() & {"token", "client_key_data"}:
        raise NotSaved(f"The kubeconfig's user has no token and no client key. {_USE_COMMAND}")
    try:
        cluster = ClusterSettings.model_validate(keys)
    except ValidationError as error:
        first = error.errors()[0]
        subject = f"`{str(first['loc'][0]).replace('_', '-')}`" if first["loc"] else "user"
        problem = first["msg"].removeprefix("Value error, ")
        raise NotSaved(f"The kubeconfig's {subject} cannot be used: {problem}.") from None
    return keys | {"server": str(cluster.server)}
