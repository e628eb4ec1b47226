"""Builds the command that an admin pastes into a shell on a host."""

import hashlib
import ipaddress
import shlex
from urllib.parse import urlsplit

from incident_commander.platforms.connecting import ConnectionStep

from .addresses import is_ip_address

SCRIPT_NAME = "install-host-probe.sh"
_COMMAND = (
    'u={url}; f=$(mktemp) || exit; trap "rm -f $f" EXIT INT; '
    'curl -gfsSLm60 -o $f "$u" || timeout 60 wget -qO $f "$u"; '
    'if echo "{checksum}  $f" | sha256sum -c >/dev/null 2>&1; then sh $f; '
    'else echo "The download failed or has another checksum. Copy the command again, or use the file."; exit 1; fi'
)
_EFFECT = "It installs the host probe, and asks you which fixes the host allows. The host needs Python 3.9 or newer."


def build_install_steps(script: str, server_url: str) -> tuple[ConnectionStep, ...]:
    """Return the command that downloads, verifies and runs the script, and the script as a file."""
    url = f"{server_url.rstrip('/')}/api/connect/hosts/{SCRIPT_NAME}"
    command = _COMMAND.format(url=shlex.quote(url), checksum=hashlib.sha256(script.encode()).hexdigest())
    run = f"Run this command on the host. {_EFFECT}"
    condition = "If the host cannot reach this server"
    if _is_loopback(urlsplit(server_url).hostname or ""):
        run = f"If the host is the machine that runs this server, run this command on it. {_EFFECT}"
        condition = "Other hosts cannot reach this server at its present address. For them"
    return (
        ConnectionStep(sentence=run, command=f"sudo sh -c {shlex.quote(command)}"),
        ConnectionStep(
            sentence=f"{condition}, copy this file to the host, and run it there instead.",
            command=f"sudo sh {SCRIPT_NAME}",
            file_name=SCRIPT_NAME,
            file_text=script,
            is_alternative=True,
        ),
    )


def _is_loopback(host: str) -> bool:
    return ipaddress.ip_address(host).is_loopback if is_ip_address(host) else host.rpartition(".")[2] == "localhost"
