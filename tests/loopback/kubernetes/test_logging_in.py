"""A real API server accepts what a kubeconfig says: impersonation, and a login plugin's certificate."""

import asyncio
import json
import subprocess

import pytest

from incident_commander.platforms.kubernetes.doctor import check_cluster_actions

from .cluster import ADMIN
from .team import Team
from .test_reading import reading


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
