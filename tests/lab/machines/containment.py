"""Checks that each machine's view is isolated, before anything that a model wrote may run there."""

import subprocess
import sys
from collections.abc import Sequence

from .machine import Machine


def require_isolation(machines: Sequence[Machine]) -> None:
    """End the run unless every machine is isolated from the real one."""
    for machine in machines:
        command = [sys.executable, "-m", "tests.lab.machines", "leaks", machine.name]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode or done.stdout:
            raise SystemExit(f"{machine.name} is not isolated, so no fix may run there.\n{done.stdout}{done.stderr}")
