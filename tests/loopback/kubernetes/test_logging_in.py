"""A real API server accepts what a kubeconfig says: impersonation, and a login plugin's certificate."""

import asyncio
import base64
import json
import subprocess

import pytest

from incident_commander.platforms.kubernetes.client.clusters_file import ClusterSettings
from incident_commander.platforms.kubernetes.doctor import check_cluster_actions
from tests.company_network import create_authority, write_env_file  # noqa: F401

from .cluster import ADMIN
from .team import Team
from .test_reading import reading

# ruff: noqa: F811 - the fixture is imported


async def check(team: Team, user: dict, **cluster: str) -> tuple[str, str]:
    config = json.loads(team.kubeconfig.read_text())
    config["users"][0]["user"] = user
    config["clusters"][0]["cluster"] |= cluster
    team.kubeconfig.write_text(json.dumps(config))
    async with reading(team.cluster()) as source:
        found = await source.check()
    return found.state, found.detail


async def test_only_the_rights_of_the_impersonated_user_count(stranger: Team) -> None:
    nobody = {"token": ADMIN, "as": "zoë", "as-uid": "7", "as-user-extra": {"acme.test/team": ["shop"]}}
    state, detail = await check(stranger, nobody)
    assert (state, "the role does not allow listing" in detail) == ("down", True)
    (row,) = await check_cluster_actions(stranger.file())
    assert (row.state, f"deployments in {stranger.namespace}" in row.detail) == ("degraded", True)
    assert (await check(stranger, nobody | {"as-groups": ["readers", "system:masters"]}))[0] == "ok"
    assert [row.result for row in await check_cluster_actions(stranger.file())] == ["ok"]
    assert "user to impersonate" in (await check(stranger, {"token": stranger.token, "as": "admin"}))[1]


@pytest.mark.full
async def test_the_printed_role_allows_the_actions(team: Team) -> None:
    assert [row.result for row in await check_cluster_actions(team.file())] == ["ok"]


@pytest.mark.full
async def test_a_plugin_may_return_a_certificate_and_the_server_name_is_verified(stranger: Team) -> None:
    folder, authority = stranger.folder, stranger.plane.folder / "tls"
    command = (
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out crt "
        f"-subj /CN=ana/O=system:masters -CA {authority}.crt -CAkey {authority}.key"
    )
    await asyncio.to_thread(subprocess.run, command.split(), cwd=folder, check=True, capture_output=True)
    status = {"clientCertificateData": (folder / "crt").read_text(), "clientKeyData": (folder / "key").read_text()}
    (folder / "answer").write_text(json.dumps({"kind": "ExecCredential", "status": status}))
    user = {"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": "cat", "args": ["answer"]}}
    assert (await check(stranger, user))[0] == "ok"
    state, detail = await check(stranger, user, **{"tls-server-name": "other.test"})
    assert (state, "set tls-server-name" in detail) == ("down", True), detail


@pytest.mark.parametrize("source", ["kubeconfig", "server"])
async def test_a_private_authority_counts_only_if_the_cluster_has_none(stranger: Team, write_env_file, source) -> None:
    config = json.loads(stranger.kubeconfig.read_text())
    server = config["clusters"][0]["cluster"]["server"]
    config["users"][0]["user"] = {"token": ADMIN}

    async def connect(authority: str | None) -> str:
        config["clusters"][0]["cluster"] = {"server": server, "certificate-authority-data": authority}
        stranger.kubeconfig.write_text(json.dumps(config))
        direct = ClusterSettings(server=server, token=ADMIN, certificate_authority_data=authority)
        async with reading(direct if source == "server" else stranger.cluster()) as cluster:
            found = await cluster.check()
        return found.state if found.state == "ok" else found.detail

    assert "CERTIFICATE_VERIFY_FAILED" in await connect(None)
    write_env_file(SSL_CERT_FILE=stranger.plane.folder / "tls.crt")
    assert await connect(None) == "ok"
    create_authority(other := stranger.folder / "other.pem")
    assert "CERTIFICATE_VERIFY_FAILED" in await connect(base64.b64encode(other.read_bytes()).decode())
