"""`incident-commander hosts`: prints what an admin needs to install the host probe on Linux hosts."""

import json
import re
from enum import StrEnum
from typing import Annotated

import typer

from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.terminal.exits import exit_with_message

from .client.failures import MAKE_KEYS
from .client.fleet import choose_keys
from .client.hosts_file import HostsFile, SshLogin, load_hosts_file
from .client.made_keys import find_made_keys
from .client.ssm_documents import build_ssm_documents_template
from .install import (
    MAX_EC2_USER_DATA_BYTES,
    build_ansible_playbook,
    build_cloud_config,
    build_install_script,
    build_uninstall_script,
)
from .install.bundle import read_probe_source

app = typer.Typer(no_args_is_help=True)


class Format(StrEnum):
    SHELL = "shell"
    CLOUD_INIT = "cloud-init"
    ANSIBLE = "ansible"
    SSM = "ssm"
    PROBE = "probe"
    UNINSTALL = "uninstall"


_FORMAT_HELP = (
    "Print a shell script, user data for cloud-init, an Ansible playbook, a CloudFormation template with the "
    "Systems Manager documents, only the host probe, or a shell script that uninstalls it."
)
_URL_HELP = "Have the host download the host probe from this URL and verify its checksum. EC2 user data needs this."


@app.command()
def install(
    output_format: Annotated[Format, typer.Option("--format", help=_FORMAT_HELP)] = Format.SHELL,
    probe_url: Annotated[str, typer.Option(metavar="URL", help=_URL_HELP)] = "",
) -> None:
    """Print what installs the host probe. The command itself contacts no host and changes nothing."""
    if probe_url and output_format in (Format.SSM, Format.PROBE, Format.UNINSTALL):
        exit_with_message(f"--probe-url has no effect with --format {output_format}; leave it out")
    if probe_url and not re.fullmatch(r"https?://[!-~]+", probe_url):
        exit_with_message(
            f"--probe-url {probe_url!r} is not an HTTP or HTTPS URL; give the address of the uploaded probe"
        )
    if output_format is Format.SSM:
        typer.echo(json.dumps(build_ssm_documents_template(), indent=2))
    elif output_format is Format.PROBE:
        typer.echo(read_probe_source(), nl=False)
    elif output_format is Format.UNINSTALL:
        typer.echo(build_uninstall_script(), nl=False)
    else:
        typer.echo(_installer(output_format, probe_url), nl=False)


def _installer(output_format: Format, probe_url: str) -> str:
    script = _build_script(probe_url, is_attended=output_format is Format.SHELL)
    if output_format is Format.SHELL:
        return script
    if output_format is Format.ANSIBLE:
        return build_ansible_playbook(script)
    user_data = build_cloud_config(script)
    if (size := len(user_data.encode())) > MAX_EC2_USER_DATA_BYTES:
        warning = (
            f"This user data has {size:,} bytes, and EC2 accepts {MAX_EC2_USER_DATA_BYTES:,}. To make it fit, upload "
            "the output of `incident-commander hosts install --format probe`, and give its address with --probe-url."
        )
        typer.echo(warning, err=True)
    return user_data


def _build_script(probe_url: str, *, is_attended: bool) -> str:
    settings = read_installed_settings()
    source, made_keys = settings.find_file("hosts"), find_made_keys(settings)
    file = HostsFile() if source is None else load_hosts_file(source)
    login = file.ssh or SshLogin()
    if source is not None and file.ssh is None:  # Its hosts are reached through Systems Manager.
        return build_install_script(login.user, None, probe_url)
    keys = choose_keys(login, made_keys)
    if keys.read is None:
        exit_with_message(f"the server has no SSH keys; {MAKE_KEYS}, or set IC_HOSTS_FILE (docs/how-to/hosts.md)")
    return build_install_script(login.user, keys, probe_url, suggests_policy=is_attended and keys.are_made)
