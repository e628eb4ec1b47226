"""Runs a worker with a fault that `incident-commander worker` cannot simulate: `python -P altered_worker.py HOW PORT`.

The script needs the package in PYTHONPATH, and uses only code that exists in all earlier versions of the package.
"""

import asyncio
import sys
import threading
import time

import uvicorn


async def _serve(port: int) -> None:
    from incident_commander.core.settings import Settings
    from incident_commander.server.composition import build_commander, log_to_stderr, open_worker

    log_to_stderr()
    async with open_worker(build_commander(Settings())) as commander:
        await uvicorn.Server(uvicorn.Config(commander.api, "127.0.0.1", port, log_level="warning", ws="none")).serve()


if __name__ == "__main__":
    if sys.argv[1] == "other-steps":
        from incident_commander.incidents import lifecycle

        lifecycle.WORKFLOW_VERSION = "earlier"
    elif sys.argv[1] == "fake-time":
        # libfaketime 0.9.10 shifts the deadline of `sleep`, although that is on the monotonic clock.
        vars(time)["sleep"] = threading.Event().wait
    asyncio.run(_serve(int(sys.argv[2])))
