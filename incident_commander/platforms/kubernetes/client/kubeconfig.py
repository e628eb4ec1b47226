"""Reads a kubeconfig as kubectl does. Each user and cluster field is used, rejected, or reported as ignored.

The official client silently drops some fields and does not raise an error when a login fails. This module therefore
obtains the credentials itself and passes them to the client.
"""

import base64
from collections.abc import Iterator
from importlib.util import find_spec
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlsplit

import yaml  # type: ignore[import-untyped]
from kubernetes.config.config_exception import ConfigException
from kubernetes.config.kube_config import KubeConfigLoader
from pydantic import ConfigDict, Field, ValidationError

from incident_commander.core.base import JsonObject, get_utc_now
from incident_commander.core.files.text import decode_text
from incident_commander.core.files.toml_text import suggest_similar_word
from incident_commander.core.utilities.network import find_trusted_bundle

from .connection import RENEW_SECONDS, ClusterConnection
from .errors import KubeError
from .login_plugin import KubeconfigEntry, LoginPlugin, run_login_plugin

_EXPIRY_MARGIN_SECONDS = 30.0
_PLUGIN_EXTENSION = "client.authentication.k8s.io/exec"


class _Fields(KubeconfigEntry):
    model_config = ConfigDict(alias_generator=lambda name: name.replace("_", "-"))


class _Document(_Fields):
    current_context: str = ""
    contexts: list[dict[str, Any]] = []
    clusters: list[dict[str, Any]] = []
    users: list[dict[str, Any]] = []


class _Context(_Fields):
    cluster: str
    user: str = ""


class _Cluster(_Fields):
    server: str = ""
    tls_server_name: str = ""
    insecure_skip_tls_verify: bool = False
    certificate_authority: str = ""
    certificate_authority_data: str = ""
    proxy_url: str = ""
    disable_compression: bool = False
    extensions: list[dict[str, Any]] = []


class _User(_Fields):
    client_certificate: str = ""
    client_certificate_data: str = ""
    client_key: str = ""
    client_key_data: str = ""
    token: str = ""
    token_file: str = Field(default="", alias="tokenFile")
    as_user: str = Field(default="", alias="as")
    as_uid: str = ""
    as_groups: list[str] = []
    as_user_extra: dict[str, list[str]] = {}
    username: str = ""
    password: str = ""
    auth_provider: dict[str, Any] = {}
    exec: LoginPlugin | None = None
    extensions: list[dict[str, Any]] = []


def read_kubeconfig(path: Path, context: str | None, login_seconds: float) -> ClusterConnection:
    """Return the connection for a context, or for the current context. This blocks while a login plugin runs.

    Raises:
        KubeError: The file cannot be used, or the login failed. The message has no secrets.
    """
    try:
        cluster, user = _select_cluster_and_user(
            _Document.model_validate(yaml.safe_load(decode_text(path.read_bytes())) or {}), context
        )
        if not cluster.server:
            raise KubeError(f"the kubeconfig {path} names no server", "correct it")
        return _connection(cluster, user, path.absolute().parent, login_seconds)
    except yaml.YAMLError as error:
        # The parser's own message quotes the line, which may hold a token.
        line = f" in line {error.problem_mark.line + 1}" if isinstance(error, yaml.MarkedYAMLError) else ""
        raise KubeError(f"the kubeconfig {path} is not YAML{line}", "correct it") from None
    except ValidationError as error:
        first = error.errors()[0]
        reason = f"the kubeconfig {path} has an invalid {'.'.join(map(str, first['loc'])) or 'entry'}: {first['msg']}"
        raise KubeError(reason, "correct it") from None
    except (ConfigException, OSError, TypeError, ValueError, AttributeError, RecursionError) as error:
        raise KubeError(
            f"the kubeconfig {path} cannot be used: {error}", "correct the file, or choose another context"
        ) from error


def _select_cluster_and_user(document: _Document, context: str | None) -> tuple[_Cluster, _User]:
    def find_entry(kind: str, entries: list[dict[str, Any]], name: str) -> object:
        found = [each.get(kind) or {} for each in entries if str(each.get("name", "")) == name]
        if len(found) != 1:
            names = ", ".join(str(each.get("name")) for each in entries) or "none"
            raise ValueError(f"it has {'more than one' if found else 'no'} {kind} named {name!r} among: {names}")
        return found[0]

    if not (context := context or document.current_context):
        raise ValueError("it has no current-context")
    chosen = _Context.model_validate(find_entry("context", document.contexts, context))
    user = find_entry("user", document.users, chosen.user) if chosen.user else {}
    return _Cluster.model_validate(find_entry("cluster", document.clusters, chosen.cluster)), _User.model_validate(user)


def _connection(cluster: _Cluster, user: _User, folder: Path, login_seconds: float) -> ClusterConnection:
    connection = ClusterConnection(host="")
    connection.proxy_url = cluster.proxy_url
    connection.ignored = tuple(_list_ignored_fields(cluster, user))
    connection.headers = tuple(_impersonation(user))
    connection.encoding = "identity" if cluster.disable_compression else "gzip"
    if "://" not in cluster.server:
        cluster.server = f"https://{cluster.server}"
    method = next(iter(_login_methods(user)), "")
    if method == "exec" and user.exec:
        login = run_login_plugin(user.exec, _for_plugin(cluster, folder), folder, login_seconds)
        user.token = login.token or ""
        if login.client_certificate_data and login.client_key_data:
            user.client_certificate_data = base64.b64encode(login.client_certificate_data.encode()).decode()
            user.client_key_data = base64.b64encode(login.client_key_data.encode()).decode()
        if login.expiration_timestamp:
            left = (login.expiration_timestamp - get_utc_now()).total_seconds()
            connection.lasts_seconds = min(RENEW_SECONDS, max(left - _EXPIRY_MARGIN_SECONDS, left / 2, 1))
        connection.if_rejected = f"check which account the login plugin {user.exec.command!r} uses, and sign in again"
    elif method == "tokenFile" and (not user.token or (folder / user.token_file).exists()):
        if not (token := decode_text((folder / user.token_file).read_bytes()).strip()):
            raise ValueError(f"its tokenFile {user.token_file} is empty")
        user.token = token
    elif method == "username":
        connection.if_rejected = "use a token or a certificate, because Kubernetes has accepted no passwords since 1.19"
    has_certificate = bool(user.client_certificate or user.client_certificate_data)
    if has_certificate != bool(user.client_key or user.client_key_data):
        raise ValueError("its user needs both client-certificate and client-key")
    if not method and not has_certificate:
        connection.if_rejected = "no credentials were sent, so add a token, a certificate or exec to the user"
    _load(cluster, user, folder, connection)
    _require_usable_proxy(cluster.proxy_url)
    return connection


def _login_methods(user: _User) -> list[str]:
    """Return the user's fields that provide an Authorization header, in order of precedence."""
    token = "tokenFile" if user.token_file else "token" if user.token else ""
    methods = (user.auth_provider and "auth-provider", token, user.exec and "exec", user.username and "username")
    return [each for each in methods if isinstance(each, str) and each]


def _list_ignored_fields(cluster: _Cluster, user: _User) -> Iterator[str]:
    for part, fields in (("cluster", cluster), ("user", user), ("exec", user.exec)):
        known = [each.alias or "" for each in type(fields).model_fields.values()] if fields else []
        for name in (fields and fields.model_extra) or ():
            yield (
                f"the field {name!r} of the kubeconfig's {part} is unknown and is "
                f"ignored{suggest_similar_word(name, known)}"
            )
    used, *others = _login_methods(user) or [""]
    for name in others:
        yield f"{name!r} of the kubeconfig's user is ignored because {used!r} is used; remove one of them"
    if cluster.server.startswith("http://") and (user.client_certificate or user.client_certificate_data):
        yield "the kubeconfig's client certificate is ignored because the server's address is not https; correct it"


def _impersonation(user: _User) -> Iterator[tuple[str, str]]:
    if not user.as_user and (user.as_uid or user.as_groups or user.as_user_extra):
        raise ValueError("as-uid, as-groups and as-user-extra need a user name in 'as'")
    headers = {"User": [user.as_user], "Uid": [user.as_uid], "Group": user.as_groups}
    headers |= {f"Extra-{quote(key, safe='')}": values for key, values in user.as_user_extra.items()}
    for name, values in headers.items():
        for value in filter(None, values):
            if not value.isprintable():
                raise ValueError(f"the name {value!r} that it impersonates has a control character")
            yield f"Impersonate-{name}", value.encode().decode("latin-1")  # sent as UTF-8


def _for_plugin(cluster: _Cluster, folder: Path) -> JsonObject:
    """Return the cluster data for `provideClusterInfo`, including the CA certificate and the plugin's extension."""
    told = cluster.model_dump(by_alias=True, exclude_defaults=True, exclude={"certificate_authority", "extensions"})
    if cluster.certificate_authority and not cluster.certificate_authority_data:
        content = (folder / cluster.certificate_authority).read_bytes()
        told["certificate-authority-data"] = base64.b64encode(content).decode()
    for each in cluster.extensions:
        if each.get("name") == _PLUGIN_EXTENSION:
            told["config"] = each.get("extension")
    return told


def _load(cluster: _Cluster, user: _User, folder: Path, connection: ClusterConnection) -> None:
    """Use the official client's loader to set the certificates and the Authorization header."""
    provider = user.auth_provider.get("name")
    remedy = "replace it with a login plugin in `exec`, as kubectl requires since 1.26"
    if user.auth_provider and provider not in ("oidc", "gcp"):
        raise KubeError(f"the kubeconfig's auth-provider {provider!r} is not supported", remedy)
    if provider == "oidc":
        remedy = "run kubectl once to renew its id-token, or replace it with a login plugin in `exec`"
        # Without an authority, the client would send the refresh token without verifying the provider's certificate.
        user.auth_provider.setdefault("config", {}).setdefault("idp-certificate-authority", find_trusted_bundle())
    credentials = user.model_dump(by_alias=True, exclude_defaults=True, exclude={"exec", "token_file"})
    document = {
        "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
        "clusters": [{"name": "it", "cluster": cluster.model_dump(by_alias=True, exclude_defaults=True)}],
        "users": [{"name": "it", "user": credentials | {"password": user.password}}],
    }
    failed = f"the kubeconfig's auth-provider {provider!r} gave no token"
    try:
        KubeConfigLoader(document, "it", config_base_path=str(folder)).load_and_set(connection)
    except Exception as error:  # a provider raises the errors of whichever library it uses
        if provider is None or "File does not exist" in str(error):
            raise
        raise KubeError(f"{failed} ({type(error).__name__})", remedy) from None
    if provider is not None:
        connection.if_rejected = remedy
        if not connection.api_key:
            raise KubeError(failed, remedy)


def _require_usable_proxy(url: str) -> None:
    scheme = urlsplit(url).scheme
    if url and scheme not in ("http", "https", "socks5", "socks5h"):
        raise ValueError("its proxy-url must begin with http://, https:// or socks5://")
    if scheme.startswith("socks") and find_spec("socks") is None:
        raise KubeError("the kubeconfig's proxy-url is a SOCKS proxy, which needs PySocks", "install that package")
