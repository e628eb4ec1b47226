"""Lets the server in a private host reach its language model, and no other address outside.

A relay in the private host listens on the model's address. It passes each connection through a Unix socket to a relay
outside, which connects only to that address. TLS passes through both unchanged. The programs of the system, and the
scripts that run on its machines, are turned away.
"""

import contextlib
import ipaddress
import os
import secrets
import socket
import threading
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from urllib.parse import urlsplit

from ..host import Host
from ..machines import kernel

_ANTHROPIC = "https://api.anthropic.com"
_RELAY_ADDRESS = "127.0.0.99"
_CHUNK_BYTES = 65_536
_PATIENT_LIMITS = {"IC_AI_REQUEST_SECONDS": "600", "IC_AI_INVESTIGATION_SECONDS": "1200"}

Endpoint = tuple[str, int]
Connect = Callable[[socket.socket], socket.socket | None]
"""Returns the connection that a client is passed on to, or None to turn it away."""


def model_settings() -> dict[str, str]:
    """Return the environment variables that configure a model. Unless they are set, the time limits are raised."""
    given = {name: value for name, value in os.environ.items() if name == "IC_AI" or name.startswith("IC_AI_")}
    return _PATIENT_LIMITS | given


def list_certificate_folders() -> list[Path]:
    """Return the folders with the certificates that the server trusts, unless a private host has them anyway."""
    paths = [Path(os.environ[name]) for name in ("SSL_CERT_FILE", "SSL_CERT_DIR") if os.environ.get(name)]
    folders = [path if path.is_dir() else path.parent for path in paths if path.is_absolute() and path.exists()]
    return [folder for folder in folders if folder.parts[1:2] not in ((), ("etc",), ("usr",))]


def name_model_of_run() -> None:
    """Replace `{run}` in the model's name with a random word, which tells runs apart and reveals nothing."""
    if "IC_AI_MODEL" in os.environ:
        os.environ["IC_AI_MODEL"] = os.environ["IC_AI_MODEL"].replace("{run}", secrets.token_hex(3))


def endpoint_of(settings: Mapping[str, str]) -> Endpoint | None:
    """Return the host and the port of the model's API, or None if no model is used."""
    provider = settings.get("IC_AI") or "off"
    if provider == "off":
        return None
    url = urlsplit(settings.get("IC_AI_BASE_URL") or (_ANTHROPIC if provider == "anthropic" else ""))
    if provider == "aws" or not url.hostname:
        raise SystemExit("The lab forwards one address. Set IC_AI to `openai` or `anthropic`, and set IC_AI_BASE_URL.")
    return url.hostname, url.port or (443 if url.scheme == "https" else 80)


@contextlib.contextmanager
def relay_outside(endpoint: Endpoint | None, path: Path) -> Iterator[None]:
    """Connect each client of a new Unix socket to the model, until the block ends."""
    if endpoint is None:
        yield
        return
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(path))
        path.chmod(0o600)
        listener.listen()
        _in_background(_relay, listener, lambda _: socket.create_connection(endpoint))
        try:
            yield
        finally:
            listener.shutdown(socket.SHUT_RDWR)


def relay_inside(host: Host, endpoint: Endpoint, path: Path) -> None:
    """Give the private host the model's name or address, and pass its connections on to the Unix socket."""

    def connect(client: socket.socket) -> socket.socket | None:
        if _is_from_system(client):
            return None
        outside = socket.socket(socket.AF_UNIX)
        outside.connect(str(path))
        return outside

    address = _take_address(host, endpoint[0])
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    _in_background(_relay, socket.create_server((address, endpoint[1]), family=family), connect)


def _is_from_system(client: socket.socket) -> bool:
    """Return whether a connection comes from a program or a script, or from a process that has already closed it."""
    ports = (client.getpeername()[1], client.getsockname()[1])
    inodes = {
        row[kernel.INODE]
        for row in kernel.socket_table("tcp") + kernel.socket_table("tcp6")
        if (kernel.endpoint(row[kernel.LOCAL])[1], kernel.endpoint(row[kernel.REMOTE])[1]) == ports
    }
    return inodes == {"0"} or any(inodes & program.sockets for program in kernel.running_programs().values())


def _take_address(host: Host, name: str) -> str:
    if name == "localhost":
        return "127.0.0.1"
    try:
        address = ipaddress.ip_address(name)
    except ValueError:
        with open("/etc/hosts", "a") as hosts:
            print(_RELAY_ADDRESS, name, file=hosts)
        return _RELAY_ADDRESS
    if not address.is_loopback:
        host.run(f"ip address add {address} dev lo")
    return str(address)


def _relay(listener: socket.socket, connect: Connect) -> None:
    with contextlib.suppress(OSError):  # The listener was closed.
        while True:
            _in_background(_converse, listener.accept()[0], connect)


def _converse(client: socket.socket, connect: Connect) -> None:
    with client, connect(client) or contextlib.nullcontext() as server:
        if server:
            requests = _in_background(_copy, client, server)
            _copy(server, client)
            requests.join()


def _copy(source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):  # One side has hung up, which the shutdown tells the other.
        while data := source.recv(_CHUNK_BYTES):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def _in_background(function: Callable[..., None], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread
