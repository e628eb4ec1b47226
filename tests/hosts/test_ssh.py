"""The SSH transport trusts only the pinned host key, limits what a host can send, and says why a request failed."""

import asyncio
import os
import socket
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from incident_commander.platforms.hosts.client import ssh
from incident_commander.platforms.hosts.client.client import ProbeClient, ProbeFailed
from incident_commander.platforms.hosts.client.ssh import SshTransport

from .private_host import PROBE, private_host, require_programs, wait_until
from .ssh_keys import new_key

pytestmark = pytest.mark.loopback


@pytest.fixture(scope="module")
def setup(external_programs, tmp_path_factory):
    require_programs("ssh")
    folder = tmp_path_factory.mktemp("keys")
    with private_host() as host, host.sshd("Banner /etc/banner\n") as sshd:
        host.write("/etc/banner", "Connection timed out\nPermission denied (this is only a banner).\n")
        for mode in ("read", "act"):
            sshd.authorize(new_key(folder / mode), mode)
        yield host, sshd, SshTransport("127.0.0.1", sshd.port, "root", sshd.host_key, folder / "read", folder / "act")


@pytest.fixture
def host(setup):
    setup[0].run(f"rm -f {PROBE}")
    return setup[0]


@pytest.fixture
def transport(setup):
    return setup[2]


async def failure_of(transport, mode="read") -> tuple[str, bool, bool]:
    with pytest.raises(ProbeFailed) as raised:
        await transport.exchange(mode, "e30=")
    return str(raised.value), raised.value.nothing_done, raised.value.is_unreachable


async def test_the_read_key_cannot_act_and_the_action_key_cannot_read(host, transport):
    host.install_probe()
    assert (await ProbeClient(transport).report(datetime.now(UTC))).hostname == "web-1"
    swapped = ProbeClient(replace(transport, read_key=transport.act_key, act_key=transport.read_key))
    restart = {"operation": "restart", "service": "app", "token": "0" * 16, "expires_at": 2**32, "dry_run": False}
    with pytest.raises(ProbeFailed, match="only these operations: report, logs"):
        await swapped.act(restart)
    with pytest.raises(ProbeFailed, match="only these operations: status"):
        await swapped.report(datetime.now(UTC))


async def test_a_changed_host_key_a_refused_key_and_a_missing_probe_are_told_apart(host, transport, tmp_path):
    other = tmp_path / "other"
    public_key = new_key(other)
    changed = await failure_of(replace(transport, host_key=public_key))
    assert changed == ("its SSH host key is not the one in the hosts file", True, False)
    refused = await failure_of(replace(transport, read_key=other))
    assert refused == (f"it refused the key {other} for the user root", True, False)
    reason, *flags = await failure_of(transport)
    assert (reason.partition(":")[0], flags) == ("the probe is not installed on it", [True, False])
    host.run("cat >>/root/.ssh/authorized_keys", f"{public_key}\n")
    assert "run any command" in (await failure_of(replace(transport, read_key=other)))[0]
    other.chmod(0o644)
    assert "other users can read" in (await failure_of(replace(transport, read_key=other)))[0]


async def test_only_a_host_that_does_not_respond_is_unreachable(transport, monkeypatch):
    monkeypatch.setitem(ssh._OPTIONS, "ConnectTimeout", "1")
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        there = replace(transport, port=silent.getsockname()[1])
        assert await failure_of(there) == (f"it refused the connection to port {there.port} of 127.0.0.1", True, False)
        silent.listen()
        assert await failure_of(there) == (f"it does not respond on port {there.port} of 127.0.0.1", True, True)


@pytest.mark.parametrize(
    ("script", "seconds", "reason"),
    [
        ("exec yes", 30, "its answer is longer than 2,065,536 bytes"),
        ("exec yes >&2", 30, "its answer is longer than 65,536 bytes"),
        ("exec sleep 60", 1, "its probe did not answer within 1 seconds"),
        (r"printf '\033[2Jbroken' >&2; exit 1", 30, "its probe exited with status 1: [2Jbroken"),
    ],
)
async def test_a_probe_that_misbehaves_is_cut_off_and_may_have_acted(host, transport, script, seconds, reason):
    host.write(PROBE, f"#!/bin/sh\n{script}\n", 0o755)
    assert await failure_of(replace(transport, max_seconds=seconds), "act") == (reason, False, False)


async def test_a_lost_connection_may_have_acted_and_a_cancelled_request_leaves_nothing(
    setup, host, tmp_path, monkeypatch
):
    _, sshd, transport = setup
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    host.write(PROBE, "#!/bin/sh\ntouch /run/started\nexec sleep 60\n", 0o755)

    async def started_request():
        request = asyncio.create_task(failure_of(transport, "act"))
        await asyncio.to_thread(wait_until, lambda: host.run("rm /run/started && echo yes", check=False))
        return request

    request = await started_request()
    sshd.cut()
    assert await request == ("the SSH connection to it was lost before its probe answered", False, False)
    request = await started_request()
    request.cancel()
    await asyncio.wait([request])
    assert (request.cancelled(), os.listdir(tmp_path)) == (True, [])
