"""Lets a private host reach one server of this machine, and runs a command in it as root does at a terminal."""

import contextlib
import os
import pty
import socket
import subprocess
import threading
from collections.abc import Iterator

from .private_host import MAX_WAIT_SECONDS, PrivateHost

_LISTEN = """import socket, sys
listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
socket.send_fds(socket.socket(fileno=0), [b"."], [listener.fileno()])"""


@contextlib.contextmanager
def forwarded_port(host: PrivateHost, port: int) -> Iterator[None]:
    """Make a port of this machine's 127.0.0.1 answer at the same address in the host."""
    ours, theirs = socket.socketpair()
    with ours, theirs:
        subprocess.run(host.command("python3", "-c", _LISTEN, port), stdin=theirs, check=True)
        _, (descriptor,), _, _ = socket.recv_fds(ours, 1, 1)
    with socket.socket(fileno=descriptor) as listener:
        thread = threading.Thread(target=_forward, args=(listener, port), daemon=True)
        thread.start()
        try:
            yield
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            thread.join()


def run_at_terminal(host: PrivateHost, command: str, typed: str) -> str:
    """Run a command with a terminal in which `typed` is entered, and return what the terminal shows."""
    terminal, inside = pty.openpty()
    words = host.command("setsid", "--ctty", "--wait", "sh", "-c", command)
    with subprocess.Popen(words, stdin=inside, stdout=inside, stderr=inside) as process:
        os.close(inside)
        os.write(terminal, typed.encode())
        shown = b""
        with contextlib.suppress(OSError):  # Reading fails once the command has ended.
            while chunk := os.read(terminal, 4096):
                shown += chunk
        assert process.wait(MAX_WAIT_SECONDS) == 0, shown.decode()
    os.close(terminal)
    return shown.decode()


def _forward(listener: socket.socket, port: int) -> None:
    with contextlib.suppress(OSError):  # The listener was closed.
        while True:
            with listener.accept()[0] as client, socket.create_connection(("127.0.0.1", port)) as server:
                answers = threading.Thread(target=_copy, args=(server, client), daemon=True)
                answers.start()
                _copy(client, server)
                answers.join()


def _copy(source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):  # One side has gone.
        while chunk := source.recv(65536):
            target.sendall(chunk)
        target.shutdown(socket.SHUT_WR)
