"""An admin connects a host with one command and its address. Nothing logs in before the host key is confirmed."""

import asyncio
import os
import re
import socket
import threading
from dataclasses import replace

import pytest
from typer.testing import CliRunner

from incident_commander.core.configuration.stored import SavedSections, format_section
from incident_commander.core.entries import NotSaved
from incident_commander.core.settings import Settings
from incident_commander.platforms.connecting import ConnectionContext
from incident_commander.platforms.hosts import commands
from incident_commander.platforms.hosts.client import made_keys
from incident_commander.platforms.hosts.platform import PLATFORM

from .private_host import APP_POLICY, PROBE, private_host, require_programs, wait_until
from .ssh_keys import new_key

pytestmark = pytest.mark.loopback

CONNECTOR = PLATFORM.load_connector()
SERVER_URL = "http://127.0.0.1:8000"
SERVED_SCRIPT = "/srv/api/connect/hosts/install-host-probe.sh"


def save(saved, change):
    texts = dict(saved.texts)
    for name, edit in change.edits.items():
        edit(document := saved.parse(name))
        texts[name] = format_section(document)
    return SavedSections(
        texts={name: text for name, text in texts.items() if text},
        keys={**saved.keys, **change.keys},
        keys_for_actions={**saved.keys_for_actions, **change.keys_for_actions},
    )


def context_of(saved):
    return ConnectionContext(saved.apply_to(Settings()), SERVER_URL)


def with_keys(saved, **options):
    return save(saved, CONNECTOR.make_keys(context_of(saved).settings, **options))


async def connect(saved, address):
    question = await CONNECTOR.test(context_of(saved), {"address": address})
    return await CONNECTOR.test(context_of(saved), {"address": address, "confirmed": question.answer})


async def check(saved):
    (row,) = await CONNECTOR.check(context_of(saved).settings, "web-1")
    return f"{row.state}: {row.detail}"


async def publish_script(host, saved):
    """Put the download where the host's own web server stands in for this server, and return the command."""
    pasted, as_file = await CONNECTOR.build_instructions(context_of(saved), {})
    assert as_file.file_text == CONNECTOR.build_download(context_of(saved).settings, as_file.file_name)
    assert not any(key.splitlines()[2] in as_file.file_text for key in (saved.keys | saved.keys_for_actions).values())
    host.write(SERVED_SCRIPT, as_file.file_text)
    return pasted.command


@pytest.fixture
def host(external_programs):
    require_programs("ssh", "ssh-keyscan", "sudo", "useradd", "curl")
    with private_host() as host:
        host.run("python3 -m http.server --bind 127.0.0.1 --directory /srv 8000 >/dev/null 2>&1 &")
        wait_until(lambda: ":1F40 00000000:0000 0A" in host.read("/proc/net/tcp"))
        yield host


async def test_the_command_and_the_confirmed_address_connect_a_host(host):
    saved = with_keys(SavedSections())
    with host.sshd("UsePAM no\nPort 2222\n") as sshd:
        printed = host.run(await publish_script(host, saved))
        assert "Address:      web-1:2222" in printed
        address = f" ssh://root@127.0.0.1:{sshd.port}/ "
        question = await CONNECTOR.test(context_of(saved), {"address": address})
        assert printed.endswith(f"Fingerprint:  {question.shown}\n")
        assert "incident-probe" not in sshd.log()

        host.install_app()
        host.write("/etc/incident-commander/probe.ini", APP_POLICY)
        tested = await CONNECTOR.test(context_of(saved), {"address": address, "confirmed": question.answer})
        assert re.search(r"found app\b.* on web-1\. .*: restart, restore_file and runbook\.", tested.result)
        saved = save(saved, tested.change)
        entry = {"address": "127.0.0.1", "port": sshd.port, "host_key": sshd.host_key}
        assert saved.parse("hosts") == {"ssh": {"user": "incident-probe"}, "hosts": {"web-1": entry}}
        assert save(saved, tested.change) == saved
        assert [system.name for system in CONNECTOR.list_systems(context_of(saved).settings)] == ["web-1"]
        assert save(saved, CONNECTOR.disconnect("web-1")).texts == {}


@pytest.mark.full
async def test_a_host_says_what_to_do_after_its_keys_were_replaced_or_lost(host, monkeypatch, tmp_path):
    saved = with_keys(SavedSections())
    with host.sshd("UsePAM no\n") as sshd:
        host.run(await publish_script(host, saved))
        saved = save(saved, (await connect(saved, f"127.0.0.1:{sshd.port}")).change)
        assert re.match(r"down: .*no SSH key.*make the keys", await check(SavedSections(texts=saved.texts)))
        restored = replace(saved, keys_for_actions={})
        assert re.match(r"degraded: it can be read.*make the keys", await check(restored))
        assert re.match(r"degraded: it can be read.*run the command", await check(with_keys(restored)))
        saved = with_keys(saved, replaces=True)
        assert re.match(r"down: .*run the command .* again", await check(saved))
        host.run(await publish_script(host, saved))
        monkeypatch.setattr(made_keys, "_can_share_memory_files", lambda: False)
        monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
        assert (await check(saved)).startswith("ok: ")
        assert os.listdir(tmp_path) == []


@pytest.mark.full
async def test_each_problem_of_a_host_has_its_own_remedy(host, tmp_path):
    saved = with_keys(SavedSections())
    with host.sshd("UsePAM no\n") as sshd:
        address, other_key = f"127.0.0.1:{sshd.port}", new_key(tmp_path / "other")
        with pytest.raises(NotSaved, match="another host key than the one that you confirmed"):
            await CONNECTOR.test(context_of(saved), {"address": address, "confirmed": f"{address} {other_key}"})
        assert "incident-probe" not in sshd.log()
        with pytest.raises(NotSaved, match=r"does not accept this server's key for reading.*run the command"):
            await connect(saved, address)
        host.run(await publish_script(host, saved))
        connected = save(saved, (await connect(saved, address)).change)
        with pytest.raises(NotSaved, match="already connected as web-1"):
            await connect(connected, f"localhost:{sshd.port}")
        rebuilt = replace(connected, texts={"hosts": connected.texts["hosts"].replace(sshd.host_key, other_key)})
        with pytest.raises(NotSaved, match="If the host was rebuilt, disconnect it"):
            await connect(rebuilt, address)
        assert "not the one that was confirmed" in await check(rebuilt)
        host.run(f"rm {PROBE}")
        with pytest.raises(NotSaved, match=r"the probe is not installed.*run the command"):
            await connect(saved, address)


@pytest.mark.full
@pytest.mark.parametrize("tools", ["wget", "busybox"])
async def test_the_command_runs_only_the_script_with_its_checksum(host, tools):
    require_programs(tools)
    host.run("rm /usr/bin/curl")
    if tools == "busybox":
        applets = "sh wget sha256sum mktemp timeout sed grep head cut ip"
        host.run(f"for name in {applets}; do ln -s $(command -v busybox) /usr/local/bin/$name; done")
    with host.sshd("UsePAM no\n"):
        command = await publish_script(host, with_keys(SavedSections()))
        host.run(f"mv {SERVED_SCRIPT} /root/script")
        assert "Copy the command again" in host.run(command, check=False)
        host.write(SERVED_SCRIPT, "touch /tmp/ran\n")
        assert "Copy the command again" in host.run(command, check=False)
        assert host.run("ls -A /tmp") == ""
        host.run(f"mv /root/script {SERVED_SCRIPT}")
        assert "Fingerprint:  SHA256:" in host.run(command)
        assert host.run("ls -A /tmp") == ""


def test_only_the_shell_script_for_saved_keys_suggests_a_policy(monkeypatch):
    settings = context_of(with_keys(SavedSections())).settings
    monkeypatch.setattr(commands, "read_installed_settings", lambda: settings)
    assert CliRunner().invoke(commands.app).stdout == CONNECTOR.build_download(settings, "install-host-probe.sh")
    assert "last_steps=print_connection_details\n" in CliRunner().invoke(commands.app, ["--format", "ansible"]).stdout


def test_a_made_key_is_lent_from_memory(tmp_path):
    key = made_keys.find_made_keys(context_of(with_keys(SavedSections())).settings).read
    with made_keys.provide_key(key, tmp_path / "key"):
        assert (tmp_path / "key").read_text() == key.text.get_secret_value()
        assert (tmp_path / "key").is_symlink() == hasattr(os, "memfd_create")


async def test_a_selection_of_instances_is_listed_and_can_be_removed():
    selection = '[[ec2]]\naccount = { id = "111122223333", region = "eu-west-1" }\ntags = { team = "shop" }\n'
    saved = SavedSections(texts={"hosts": f'live = ["restart"]\n{selection}'})
    (system,) = CONNECTOR.list_systems(context_of(saved).settings)
    assert system.name == "EC2 instances with team=shop in 111122223333 (eu-west-1)"
    assert save(saved, CONNECTOR.disconnect(system.name)).texts == {}


@pytest.mark.usefixtures("external_programs")
async def test_a_closed_port_another_protocol_and_a_missing_client_are_told_apart(monkeypatch):
    require_programs("ssh", "ssh-keyscan")
    saved = with_keys(SavedSections())
    with socket.socket() as other:
        other.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{other.getsockname()[1]}"
        with pytest.raises(NotSaved, match="refused the connection"):
            await connect(saved, address)
        other.listen()
        closing = threading.Thread(target=lambda: other.accept()[0].close())
        closing.start()
        with pytest.raises(NotSaved, match="does not answer as an SSH server"):
            await connect(saved, address)
        await asyncio.to_thread(closing.join)
    monkeypatch.setenv("PATH", "")
    with pytest.raises(NotSaved, match="Install the OpenSSH client"):
        await CONNECTOR.build_instructions(context_of(saved), {})
