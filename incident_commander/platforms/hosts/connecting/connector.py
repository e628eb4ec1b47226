"""Implements the `Connector` interface for Linux hosts."""

import asyncio
import uuid
from collections.abc import Sequence
from datetime import UTC, datetime

from incident_commander.core.configuration.editor import SectionChange
from incident_commander.core.configuration.stored import SectionDocument
from incident_commander.core.entries import NotSaved
from incident_commander.core.health import HealthRow
from incident_commander.core.hosts import HostReport
from incident_commander.core.settings import Settings
from incident_commander.platforms.connecting import (
    ConnectedSystem,
    ConnectionContext,
    ConnectionField,
    ConnectionQuestion,
    ConnectionStep,
    Connector,
    FormAnswers,
    TestedConnection,
)

from ..client.client import ProbeClient, ProbeFailed
from ..client.fleet import FileFleet, choose_keys
from ..client.hosts_file import DEFAULT_USER, Ec2Selection, HostsError, HostsFile, SshLogin, load_hosts_file
from ..client.made_keys import ACT_KEY_NAME, READ_KEY_NAME, SshKeys, find_made_keys, make_private_key
from ..client.ssh import SshTransport
from ..doctor import check_fleet, check_host
from ..install import build_install_script
from .addresses import SshAddress, parse_address, resolve_address
from .findings import describe_new_host, list_report_warnings
from .host_keys import fetch_host_key, find_ssh_server, format_fingerprint, require_ssh_programs
from .instructions import SCRIPT_NAME, build_install_steps
from .naming import choose_host_name, find_host_at, list_saved_addresses, list_taken_names, require_other_host
from .stack_part import EC2_SCRIPT_NAME, build_ec2_script


class HostConnector(Connector):
    """Connects a host with SSH. It also lists and checks the hosts of a file, and the selections of EC2 instances."""

    title = "Linux host"
    sections = ("hosts",)
    connection_fields = (
        ConnectionField(
            name="address",
            label="Address",
            hint="The command prints the host's addresses. Enter one that this server can reach with SSH. If the port "
            "is not 22, add it, as in 10.0.0.11:2222.",
            placeholder="10.0.0.11",
            is_required=True,
        ),
    )
    can_replace_keys = True

    def make_keys(self, settings: Settings, *, replaces: bool = False) -> SectionChange | None:
        keys = find_made_keys(settings)
        for_actions = {ACT_KEY_NAME: make_private_key()}
        if keys.read is None:
            summary = "made the SSH keys for hosts"
        elif replaces:
            summary = (
                "replaced the SSH keys for hosts, so each host is unreachable until the command is run on it again"
            )
        elif keys.act is None:
            return SectionChange("made a new SSH key for actions on hosts", keys_for_actions=for_actions)
        else:
            return None
        return SectionChange(summary, keys={READ_KEY_NAME: make_private_key()}, keys_for_actions=for_actions)

    async def build_instructions(self, context: ConnectionContext, options: FormAnswers) -> Sequence[ConnectionStep]:
        require_ssh_programs()
        return build_install_steps(await asyncio.to_thread(_build_script, context.settings), context.server_url)

    def build_download(self, settings: Settings, name: str) -> str | None:
        if name == EC2_SCRIPT_NAME:
            return build_ec2_script()
        if name != SCRIPT_NAME or find_made_keys(settings).read is None:
            return None
        return _build_script(settings)

    async def test(self, context: ConnectionContext, answers: FormAnswers) -> ConnectionQuestion | TestedConnection:
        address = parse_address(answers.get("address", ""))
        require_ssh_programs()
        file = _load_file(context.settings)
        login, keys = _require_login(file, context.settings)
        # Every connection goes to the IP address that was checked, whatever the name resolves to later.
        ip = await find_ssh_server(address, await resolve_address(address))
        host_key = await fetch_host_key(address, ip)
        known_name = find_host_at(file, address)
        if known_name and file.hosts[known_name].host_key != host_key:
            raise NotSaved(
                f"{known_name} is connected at {address} with another host key. If the host was rebuilt, disconnect "
                "it and connect it again. Otherwise, find out which machine has this address."
            )
        confirmed_address, _, confirmed_key = answers.get("confirmed", "").partition(" ")
        if confirmed_address != str(address):
            return ConnectionQuestion(
                sentence=f"{address} identifies itself with this fingerprint. Is it the one that the command printed?",
                shown=format_fingerprint(host_key),
                agreement="The fingerprints match",
                answer=f"{address} {host_key}",
            )
        if confirmed_key != host_key:
            raise NotSaved(
                f"{address} now has another host key than the one that you confirmed. Clear the checkbox, and test "
                "again to see its new fingerprint."
            )
        transport = SshTransport(ip, address.port, login.user, host_key, keys.read, keys.act, keys.are_made)
        report = await _test_probe(ProbeClient(transport), address, can_act=keys.act is not None)
        name = known_name or await _name_new_host(file, report, address, host_key)
        change = SectionChange(
            f"connected the host {name} at {address}",
            {"hosts": lambda section: _add_host(section, name, address, host_key)},
        )
        return TestedConnection(name, change, describe_new_host(name, report), list_report_warnings(name, report))

    def list_systems(self, settings: Settings) -> Sequence[ConnectedSystem]:
        file = _load_file(settings)
        addresses = list_saved_addresses(file)
        hosts = [ConnectedSystem(name=name, detail=f"SSH to {address}") for name, address in addresses.items()]
        names = dict.fromkeys(map(_name_selection, file.ec2))
        return [*hosts, *(ConnectedSystem(name=name, detail="Systems Manager") for name in names)]

    async def check(self, settings: Settings, name: str) -> Sequence[HealthRow]:
        try:
            file = _load_file(settings)
        except NotSaved as error:
            return (HealthRow(name=name, state="down", detail=str(error)),)
        if name in file.hosts:
            alone = file.model_copy(update={"hosts": {name: file.hosts[name]}, "ec2": ()})
            (host,) = await FileFleet(alone, made_keys=find_made_keys(settings)).hosts()
            return (await check_host(host),)
        if selections := tuple(selection for selection in file.ec2 if _name_selection(selection) == name):
            return await check_fleet(FileFleet(HostsFile(live=file.live, ec2=selections)), "EC2 selection")
        return (HealthRow(name=name, state="down", detail="it is no longer connected; reload the page"),)

    def disconnect(self, name: str) -> SectionChange:
        return SectionChange(f"disconnected {name}", {"hosts": lambda section: _remove(section, name)}, widens=False)


def _load_file(settings: Settings) -> HostsFile:
    source = settings.find_file("hosts")
    try:
        return HostsFile() if source is None else load_hosts_file(source)
    except HostsError as error:
        raise NotSaved(str(error)) from error


def _require_login(file: HostsFile, settings: Settings) -> tuple[SshLogin, SshKeys]:
    login = file.ssh or SshLogin()
    keys = choose_keys(login, find_made_keys(settings))
    if keys.read is None:
        raise NotSaved("This server has no SSH keys yet. Make them first, and then run the command on the host.")
    return login, keys


def _build_script(settings: Settings) -> str:
    login, keys = _require_login(_load_file(settings), settings)
    return build_install_script(login.user, keys, suggests_policy=True)


async def _test_probe(probe: ProbeClient, address: SshAddress, *, can_act: bool) -> HostReport:
    """Use both keys. The one for actions only asks for the state of an action that does not exist."""
    try:
        report = await probe.report(datetime.now(UTC))
        if can_act:
            await probe.status(str(uuid.uuid4()))
    except ProbeFailed as failure:
        raise NotSaved(f"{address} was not connected, because {failure}. To fix this, {failure.remedy}.") from failure
    return report


async def _name_new_host(file: HostsFile, report: HostReport, address: SshAddress, host_key: str) -> str:
    require_other_host(file, report.hostname, host_key)
    taken = list_taken_names(file)
    for instance in await FileFleet(HostsFile(ec2=file.ec2)).hosts():
        taken.update((instance.name, *instance.aliases))
    return choose_host_name(report.hostname, address, taken)


def _add_host(section: SectionDocument, name: str, address: SshAddress, host_key: str) -> None:
    section.setdefault("ssh", {"user": DEFAULT_USER})
    file = HostsFile.model_validate(section)
    known_name = find_host_at(file, address)
    if known_name == name and file.hosts[name].host_key == host_key:
        return
    if known_name or name.lower() in list_taken_names(file):
        raise NotSaved(f"Another admin has just connected a host with the name or the address of {name}. Try again.")
    section.setdefault("hosts", {})[name] = {"address": address.host, "port": address.port, "host_key": host_key}


def _name_selection(selection: Ec2Selection) -> str:
    tags = ", ".join(f"{key}={value}" for key, value in selection.tags.items())
    return f"EC2 instances with {tags} in {selection.account.id} ({selection.account.region})"


def _remove(section: SectionDocument, name: str) -> None:
    hosts, selections = section.pop("hosts", {}), section.pop("ec2", [])
    kept = [entry for entry in selections if _name_selection(Ec2Selection.model_validate(entry)) != name]
    if hosts.pop(name, None) is None and kept == selections:
        raise NotSaved(f"{name} is no longer connected. Reload the page.")
    if hosts:
        section["hosts"] = hosts
    if kept:
        section["ec2"] = kept
    if not hosts and not kept:
        section.pop("live", None)  # The next host starts with nothing allowed.
        section.pop("live_only_for", None)
    if not hosts and section.get("ssh") == {"user": DEFAULT_USER}:
        del section["ssh"]
