"""A real terminal for a program under test, because the server prints secrets only to one."""

import contextlib
import os
import threading
import tty
from collections.abc import Iterator
from pathlib import Path


@contextlib.contextmanager
def recorded_terminal(log: Path) -> Iterator[str]:
    """Yield the device of a terminal whose output is appended to a file. End its programs before the block ends."""
    screen, device = os.openpty()
    tty.setraw(device)

    def record() -> None:
        # Reading fails when the last program has closed the device.
        with (
            open(screen, "rb", buffering=0) as shown,
            log.open("ab", buffering=0) as file,
            contextlib.suppress(OSError),
        ):
            while output := shown.read(2**16):
                file.write(output)

    recorder = threading.Thread(target=record, daemon=True)
    recorder.start()
    try:
        yield os.ttyname(device)
    finally:
        os.close(device)
        recorder.join(60)
