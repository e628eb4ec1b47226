"""Asks an SSH server for its host key, without logging in."""

import asyncio
import base64
import contextlib
import hashlib
import shutil
from collections.abc import Sequence

from incident_commander.core.entries import NotSaved

from ..client.keys import parse_public_key
from ..client.ssh import MAX_CONNECT_SECONDS
from .addresses import SshAddress

MAX_TRIED_ADDRESSES = 3
"""How many of a name's IP addresses are tried, so that a host that does not respond gives an error soon."""
MAX_GREETING_BYTES = 8_192
"""A server may send other lines before the one with its version."""
_KEY_TYPES = ("ed25519", "ecdsa", "rsa")
"""The installation script prints the fingerprint of the first of these that the host has."""


def require_ssh_programs() -> None:
    """Raise NotSaved unless the server has the OpenSSH client."""
    for program in ("ssh", "ssh-keyscan"):
        if shutil.which(program) is None:
            raise NotSaved(
                f"This server has no {program} program, so it cannot reach hosts. Install the OpenSSH client on it "
                "(the package openssh-client), or use the container image, which includes it."
            )


async def find_ssh_server(address: SshAddress, ips: Sequence[str]) -> str:
    """Return the first of a host's IP addresses at which an SSH server answers, or raise NotSaved."""
    problems = []
    for ip in ips[:MAX_TRIED_ADDRESSES]:
        if not (problem := await _explain_no_ssh_server(address, ip)):
            return ip
        problems.append(problem)
    raise NotSaved(problems[0])


async def fetch_host_key(address: SshAddress, ip: str) -> str:
    """Return the public key that an SSH server presents, or raise NotSaved."""
    for key_type in _KEY_TYPES:
        with contextlib.suppress(ValueError, TimeoutError):  # The host has no key of this type.
            return parse_public_key(await _scan(ip, address.port, key_type))
    raise NotSaved(f"The SSH server at {address} did not present a host key. Check the log of sshd on the host.")


def format_fingerprint(public_key: str) -> str:
    """Return the fingerprint of a key as `ssh-keygen -l` prints it."""
    digest = hashlib.sha256(base64.b64decode(public_key.split()[1])).digest()
    return f"SHA256:{base64.b64encode(digest).decode().rstrip('=')}"


async def _explain_no_ssh_server(address: SshAddress, ip: str) -> str:
    host, port = address
    try:
        async with asyncio.timeout(MAX_CONNECT_SECONDS):
            reader, writer = await asyncio.open_connection(ip, port, limit=MAX_GREETING_BYTES)
    except ConnectionRefusedError:
        return (
            f"{host} refused the connection to port {port}. Check that sshd is running there, and enter the address "
            "and port that the command printed."
        )
    except OSError:
        return (
            f"{host} does not respond on port {port}. Check the address, and that no firewall or security group "
            "blocks SSH from this server."
        )
    try:
        async with asyncio.timeout(MAX_CONNECT_SECONDS):
            await reader.readuntil(b"SSH-")
    except OSError, asyncio.IncompleteReadError, asyncio.LimitOverrunError:
        return f"Port {port} of {host} does not answer as an SSH server. Enter the port that the command printed."
    finally:
        writer.close()
    return ""


async def _scan(ip: str, port: int, key_type: str) -> str:
    process = await asyncio.create_subprocess_exec(
        *("ssh-keyscan", "-T", str(MAX_CONNECT_SECONDS), "-t", key_type, "-p", str(port), "--", ip),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.DEVNULL,
    )
    try:
        async with asyncio.timeout(MAX_CONNECT_SECONDS + 1):
            output, _ = await process.communicate()
    finally:
        if process.returncode is None:
            with contextlib.suppress(ProcessLookupError):  # It has just ended by itself.
                process.kill()
            await process.wait()
    # Newer versions also print the server's own greeting here, as a comment.
    return "\n".join(line for line in output.decode(errors="replace").split("\n") if not line.startswith("#"))
