"""A pasted kubeconfig gives an address and credentials, or a refusal with a remedy. No test here opens a connection."""

import json
import socket

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from incident_commander.core.entries import NotSaved
from incident_commander.platforms.kubernetes.client.clusters_file import SERVER_KEYS, ClusterSettings
from incident_commander.platforms.kubernetes.client.errors import KubeError
from incident_commander.platforms.kubernetes.connecting.pasted_kubeconfig import parse_pasted_kubeconfig

TOKEN = "hunter2-hunter2"
SERVER = "https://cluster.test:6443"
KUBECONFIG = f"""apiVersion: v1
kind: Config
preferences: {{}}
current-context: prod
contexts:
- name: eks
  context: {{cluster: prod, user: eks}}
- name: prod
  context: {{cluster: prod, user: prod, namespace: shop}}
clusters:
- name: prod
  cluster:
    server: {SERVER}
    insecure-skip-tls-verify: false
users:
- name: eks
  user:
    exec: {{command: aws, args: [eks, get-token], env: null}}
- name: prod
  user:
    token: {TOKEN}
"""
LOGIN, VERIFY = f"token: {TOKEN}", "insecure-skip-tls-verify: false"


def refusal(text: str) -> str:
    with pytest.raises(NotSaved) as raised:
        parse_pasted_kubeconfig(text)
    assert TOKEN not in str(raised.value)
    return str(raised.value)


@pytest.mark.parametrize(
    "text",
    [KUBECONFIG, "\ufeff" + KUBECONFIG.replace("\n", "\r\n"), json.dumps(yaml.safe_load(KUBECONFIG))],
    ids=["yaml", "windows", "json"],
)
def test_only_the_current_context_is_used(text: str) -> None:
    login = parse_pasted_kubeconfig(text)
    assert (login.keys, login.context, login.has_other_contexts) == ({"server": SERVER, "token": TOKEN}, "prod", True)
    assert TOKEN not in repr(login) + repr(ClusterSettings(**login.keys))


@pytest.mark.parametrize(
    ("was", "becomes", "says"),
    [
        ("current-context: prod", "current-context: eks", "`exec` in line 18 of the kubeconfig runs a program"),
        ("current-context: prod", "current-context: eks", "Use the token of the manifest's service account"),
        ("current-context: prod", "current-context: gone", "define its current context"),
        ("current-context: prod", "", "no `current-context`"),
        (LOGIN, "auth-provider: {name: oidc}", "logs in through another service"),
        (LOGIN, "tokenFile: token", "names a file"),
        (LOGIN, "client-certificate: crt", "names a file"),
        (LOGIN, "client-key: key", "names a file"),
        (LOGIN, f"{LOGIN}\n    as: admin", "impersonates"),
        (LOGIN, f"{LOGIN}\n    as-groups: [admins]", "impersonates"),
        (LOGIN, f"password: {TOKEN}", "login with a password"),
        (LOGIN, "token:", "no token"),
        (LOGIN, "token: REDACTED", "left the credentials out"),
        (LOGIN, f'token: "{TOKEN}\\nHost: other"', "`token` cannot be used"),
        (LOGIN, f"{LOGIN}\n    {LOGIN}", "repeated key in line 22"),
        (LOGIN, f"{TOKEN}: token", "unknown or repeated key in line 21"),
        (LOGIN, f"<<: {{{LOGIN}}}", "unknown or repeated key"),
        (LOGIN, f"token: [{TOKEN}", "not valid YAML in line"),
        (LOGIN, r'token: "\UFFFFFFFF"', "not valid YAML"),
        (LOGIN, f"client-key-data: {TOKEN}", "not an unencrypted PEM key"),
        (VERIFY, "certificate-authority: ca.crt", "names a file"),
        (VERIFY, f"certificate-authority-data: {TOKEN}", "not a PEM certificate"),
        (VERIFY, "proxy-url: http://proxy.test", "set HTTPS_PROXY"),
        (VERIFY, "insecure-skip-tls-verify: true", "Replace it with `certificate-authority-data`"),
        ("https://", "http://", "plain HTTP"),
        ("https://", f"https://admin:{TOKEN}@", "https://HOST:PORT"),
        ("https://", "file:///", "https://HOST:PORT"),
        (":6443", ":99999", "https://HOST:PORT"),
        ("{}", "[&a [1], *a]", "alias in line 3"),
        pytest.param("{}", "[" * 100, "nested too deeply", id="deep"),
        pytest.param("{}", "x" * 300_000, "more than 256,000 characters", id="long"),
        pytest.param(KUBECONFIG, "~/.kube/config", "not the text of a kubeconfig", id="path"),
    ],
)
def test_a_refusal_says_why_without_the_token(was: str, becomes: str, says: str) -> None:
    assert says in refusal(KUBECONFIG.replace(was, becomes))


@pytest.mark.parametrize(
    "host",
    [
        *("169.254.169.254", "169.254.170.2.", "2852039166", "0xa9.0xfe.0xa9.0xfe", "100.100.100.200"),
        *("[fe80::1]", "[::ffff:169.254.169.254]", "[fd00:ec2::254]", "Metadata.Google.Internal."),
    ],
)
def test_the_address_of_a_metadata_service_is_refused(host: str) -> None:
    assert "metadata service" in refusal(KUBECONFIG.replace("cluster.test", host))


async def test_a_name_that_resolves_to_a_link_local_address_gets_no_connection(monkeypatch) -> None:
    from incident_commander.platforms.kubernetes.client.credentials import load_cluster_connection

    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: [(socket.AF_INET, 0, 0, "", ("169.254.0.1", 0))])
    with pytest.raises(KubeError, match="link-local"):  # This function only prepares the settings of a connection.
        await load_cluster_connection(ClusterSettings(server=SERVER, token=TOKEN))


_PIECES = st.sampled_from([*":-[]{},&*!|>?#'\"\\\n\t ", "!!python/name:os.system ", "---\n", "exec: ", TOKEN])
_EDITS = st.tuples(st.integers(0, len(KUBECONFIG)), st.integers(0, 12), _PIECES | st.text(max_size=4))


@given(st.lists(_EDITS, min_size=1, max_size=4))
def test_damaged_text_is_refused_or_gives_only_an_address_and_credentials(edits) -> None:
    text = KUBECONFIG
    for start, length, piece in edits:
        text = text[:start] + piece + text[start + length :]
    try:
        keys = parse_pasted_kubeconfig(text).keys
    except NotSaved:
        assert refusal(text).endswith(".")
    else:
        assert keys.keys() <= {"server", *SERVER_KEYS}
        assert ClusterSettings(**keys).server.startswith("https://")


_VALUES = st.recursive(st.none() | st.booleans() | st.text(max_size=5), st.lists, max_leaves=3)
_UNSAFE = ("exec", "auth-provider", "tokenFile", "client-key", "certificate-authority", "proxy-url", "as", "kubeconfig")


@given(st.sampled_from(["cluster", "user"]), st.dictionaries(st.sampled_from(_UNSAFE) | st.text(max_size=5), _VALUES))
def test_no_other_key_reaches_the_saved_cluster(kind: str, added: dict) -> None:
    document = yaml.safe_load(KUBECONFIG)
    document[f"{kind}s"][-1][kind] |= added
    text = json.dumps(document)
    try:
        keys = parse_pasted_kubeconfig(text).keys
    except NotSaved:
        assert added
    else:
        assert keys == {"server": SERVER, "token": TOKEN}
