"""Runs commands for the machines, whose views lack the capabilities to restart a program or to use Podman."""

import json
import os
import select
import shutil
import signal
import socket
import socketserver
import struct
import subprocess
import sys
from pathlib import Path

from . import relay_client, view
from .machine import stored_machines

CLIENT = Path("/usr/local/libexec/lab-relay")
MAX_REQUEST_BYTES = 200_000
_NOT_PERMITTED = 126
_POLL_SECONDS = 0.02


def start_relay() -> None:
    """Install the client, and start the process that serves it."""
    CLIENT.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(relay_client.__file__, CLIENT)
    CLIENT.chmod(0o755)
    command = [sys.executable, "-m", "tests.lab.machines", "relay"]
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
    if not process.stdout or not process.stdout.readline():
        raise RuntimeError("The relay for the machines' commands did not start.")


def relay_forever() -> None:
    """Serve the client, and print a line when it can connect."""
    with _Server(relay_client.SOCKET, _Request) as server:
        os.chmod(relay_client.SOCKET, 0o666)
        print("ready", flush=True)
        server.serve_forever()


class _Server(socketserver.ForkingMixIn, socketserver.UnixStreamServer):
    socket_type = socket.SOCK_SEQPACKET
    request_queue_size = 64


class _Request(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        message, streams, _, _ = socket.recv_fds(self.request, MAX_REQUEST_BYTES, 3)
        words, environment = json.loads(message)
        _, user, _ = struct.unpack("3i", self.request.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
        if not words:
            view.refresh(stored_machines())
            status = 0
        elif user:
            os.write(streams[2], b"Permission denied: only root may run this command.\n")
            status = _NOT_PERMITTED
        else:
            status = self._run(words, environment, streams)
        if status is not None:
            self.request.send(str(status).encode())

    def _run(self, words: list[str], environment: dict[str, str], streams: list[int]) -> int | None:
        """Return the command's exit status. If the client is killed first, kill the command too, and return None."""
        stdin, stdout, stderr = streams
        with subprocess.Popen(
            words, env=environment, stdin=stdin, stdout=stdout, stderr=stderr, start_new_session=True
        ) as process:
            while process.poll() is None:  # Some builds of Python lack `os.pidfd_open`.
                if select.select([self.request], [], [], _POLL_SECONDS)[0]:
                    os.killpg(process.pid, signal.SIGKILL)
                    return None
        return process.returncode if process.returncode >= 0 else 128 - process.returncode
