"""A job that connects to the directory again and again, and never closes a connection."""

import contextlib
import resource
import socket
import time

resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
held = []
while True:
    with contextlib.suppress(OSError):
        held.append(socket.create_connection(("infra1", 389), timeout=2, source_address=("10.80.1.60", 0)))
    time.sleep(0.02 if len(held) < 1030 else 2)
