"""A TCP proxy on 127.0.0.1 whose open connections can vanish without a reset, as they do in a failover."""

import contextlib
import ctypes
import socket
import struct
import threading

_SO_ATTACH_FILTER = 26
_DROP_ALL = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))
"""A socket filter for Linux with the single instruction "return 0", which drops every packet."""


class TcpProxy:
    """Forwards the connections to `port` to another port of 127.0.0.1, until it is closed."""

    def __init__(self, target_port: int) -> None:
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self._sockets: list[socket.socket] = []
        self._dropped: set[socket.socket] = set()
        threading.Thread(target=self._accept, args=(target_port,), daemon=True).start()

    def drop_connections(self, *, acknowledged: bool = False) -> None:
        """Stop forwarding on the open connections, without telling either end. New connections still work.

        Args:
            acknowledged: Whether TCP packets are still acknowledged, as they are by a proxy that hangs.
        """
        self._dropped = set(self._sockets)
        program = struct.pack("HP", 1, ctypes.addressof(_DROP_ALL))
        for each in () if acknowledged else self._dropped:
            each.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, program)

    def close(self) -> None:
        """Stop listening, and close all connections."""
        for each in (self._listener, *self._sockets):
            with each, contextlib.suppress(OSError):  # it has already ended
                each.shutdown(socket.SHUT_RDWR)

    def _accept(self, target_port: int) -> None:
        with contextlib.suppress(OSError):  # the proxy was closed
            while True:
                ends = self._listener.accept()[0], socket.create_connection(("127.0.0.1", target_port))
                self._sockets += ends
                for source, sink in (ends, ends[::-1]):
                    sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=self._forward, args=(source, sink), daemon=True).start()

    def _forward(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):  # one end has gone
            while (data := source.recv(65536)) and source not in self._dropped:
                sink.sendall(data)
        if source not in self._dropped:
            with contextlib.suppress(OSError):
                sink.shutdown(socket.SHUT_RDWR)
