"""Runs a server that can only connect to itself and to the port STUB_PORT, whatever address a form gives it."""

import os
import runpy
import sys


def refuse_other_addresses(event, arguments):
    if event == "socket.getaddrinfo":
        is_refused = arguments[0] not in ("127.0.0.1", b"127.0.0.1")
    elif event == "socket.connect" and isinstance(arguments[1], tuple):
        is_refused = arguments[1] not in [("127.0.0.1", int(os.environ[name])) for name in ("STUB_PORT", "IC_PORT")]
    else:
        is_refused = event == "subprocess.Popen" and os.path.basename(arguments[0]) in ("ssh", "ssh-keyscan")
    if is_refused:
        raise ConnectionRefusedError("this test's server connects only to its stub")


if __name__ == "__main__":
    sys.modules["uvloop"] = None  # Its connections are not audited.
    sys.addaudithook(refuse_other_addresses)
    runpy.run_module("incident_commander.server.cli.server", run_name="__main__")
