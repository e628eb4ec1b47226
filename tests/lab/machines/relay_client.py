#!/usr/bin/python3 -IS
"""Runs its arguments in the whole private host, through `relay.py`. Without any, it refreshes the machines' views.

It is copied into the private host, so it uses only the standard library.
"""

import json
import os
import socket
import sys

SOCKET = "/run/lab-machines/relay"

if __name__ == "__main__":
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as relay:
        relay.connect(SOCKET)
        socket.send_fds(relay, [json.dumps([sys.argv[1:], dict(os.environ)]).encode()], [0, 1, 2])
        sys.exit(int(relay.recv(16) or 1))
