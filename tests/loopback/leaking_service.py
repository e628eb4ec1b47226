"""The service of `real_service` with few file descriptors: `python -m tests.loopback.leaking_service PORT [leak]`."""

import os
import resource
import sys
import threading
import time

from .real_service import serve

LIMIT, LEAKED_PER_SECOND = 400, 2


def leak() -> None:
    while True:
        os.open(os.devnull, os.O_RDONLY)
        time.sleep(1 / LEAKED_PER_SECOND)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (LIMIT, LIMIT))
    if "leak" in sys.argv:
        threading.Thread(target=leak, daemon=True).start()
    serve(int(sys.argv[1]), "")
