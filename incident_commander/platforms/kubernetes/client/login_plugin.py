"""Runs the login plugin in a kubeconfig's `exec` section, using the client.authentication.k8s.io protocol."""

import json
import os
import subprocess
from pathlib import Path
from typing import Self

from pydantic import AwareDatetime, BaseModel, ConfigDict, Field, ValidationError, model_validator
from pydantic.alias_generators import to_camel

from incident_commander.core.base import JsonObject
from incident_commander.core.utilities.network import build_network_variables

from .errors import KubeError

MAX_QUOTE_LENGTH = 400
"""The maximum number of characters to quote from a plugin's error output or `installHint`."""


class KubeconfigEntry(BaseModel):
    """A part of a kubeconfig. Unknown fields are kept in `model_extra`."""

    model_config = ConfigDict(alias_generator=to_camel, coerce_numbers_to_str=True, extra="allow")

    @model_validator(mode="before")
    @classmethod
    def _without_empty(cls, fields: object) -> object:
        """Drop empty fields, because some tools write `env: null` or `token: ""` for values that are not set."""
        if not isinstance(fields, dict):
            return fields
        return {name: value for name, value in fields.items() if value not in (None, "")}


class _Variable(KubeconfigEntry):
    name: str
    value: str = ""


class LoginPlugin(KubeconfigEntry):
    """The `exec` section of a kubeconfig user."""

    command: str
    api_version: str
    args: list[str] = []
    env: list[_Variable] = []
    install_hint: str = ""
    provide_cluster_info: bool = False
    interactive_mode: str = ""


class Login(KubeconfigEntry):
    """The credentials that a plugin returns: a token, a PEM client certificate with its key, or both."""

    token: str | None = Field(default=None, repr=False)
    client_certificate_data: str | None = None
    client_key_data: str | None = Field(default=None, repr=False)
    expiration_timestamp: AwareDatetime | None = None

    @model_validator(mode="after")
    def _complete(self) -> Self:
        if bool(self.client_certificate_data) != bool(self.client_key_data) or not (self.token or self.client_key_data):
            raise ValueError("incomplete")
        return self


class _ExecCredential(KubeconfigEntry):
    status: Login


def run_login_plugin(plugin: LoginPlugin, cluster: JsonObject, folder: Path, seconds: float) -> Login:
    """Run a login plugin without a terminal, wait for it to finish, and return its credentials.

    Args:
        cluster: The cluster data to pass to the plugin if it sets `provideClusterInfo`.
        folder: The kubeconfig's folder. A relative command path is resolved against it.

    Raises:
        KubeError: The plugin is missing, fails, times out or returns no credentials. The message never quotes the
            plugin's standard output.
    """
    name = f"the login plugin {plugin.command!r}"
    by_hand = "run it by hand as the user that runs Incident Commander"
    unattended = "use credentials that need no person, such as the token of a service account"
    if plugin.interactive_mode == "Always":
        raise KubeError(f"{name} needs a terminal, because its interactiveMode is Always", unattended)
    spec: JsonObject = {"interactive": False, **({"cluster": cluster} if plugin.provide_cluster_info else {})}
    request = json.dumps({"apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": spec}, default=str)
    env = {
        **os.environ,
        **build_network_variables({variable.name: variable.value for variable in plugin.env}),
        "KUBERNETES_EXEC_INFO": request,
    }
    command = [plugin.command, *plugin.args]
    try:
        done = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, cwd=folder, env=env, timeout=seconds, check=False
        )
    except FileNotFoundError:
        hint = " ".join(plugin.install_hint.split())[:MAX_QUOTE_LENGTH]
        remedy = "install it where Incident Commander runs, or correct the command in the kubeconfig"
        remedy += f". The kubeconfig says: {hint}" if hint else ""
        raise KubeError(f"{name} is not installed", remedy) from None
    except OSError as error:
        raise KubeError(f"{name} cannot be started: {error.strerror}", "check that it is an executable file") from None
    except subprocess.TimeoutExpired as error:
        reason = f"{name} did not finish within {seconds:g} s{_said(error.stderr)}"
        raise KubeError(reason, f"if it waits for a browser or a password, {unattended}") from None
    if done.returncode:
        raise KubeError(f"{name} failed with exit status {done.returncode}{_said(done.stderr)}", by_hand)
    try:
        return _ExecCredential.model_validate_json(done.stdout).status
    except ValidationError:
        reason = f"{name} did not print an ExecCredential with a token, or with a certificate and its key"
        raise KubeError(reason + _said(done.stderr), by_hand) from None


def _said(errors: bytes | None) -> str:
    text = " ".join((errors or b"").decode(errors="replace").split())[-MAX_QUOTE_LENGTH:]
    return f" and reported {text!r}" if text else ""
