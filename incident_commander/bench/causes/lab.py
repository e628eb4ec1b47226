"""Scores the lab's recordings of real systems. The lab is test code, so it exists only in a source checkout."""

import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from ..input_files import BadData

LAB = "lab"
FOLDER = Path(__file__).parents[3] / "tests" / LAB
ABSENT = "The lab is not scored, because it is not part of an installed package. Run this command in a Git clone."


def is_lab(name: str) -> bool:
    """Return whether the name of a set is `lab`, or `lab/SYSTEM` for one of its systems."""
    return name.partition("/")[0] == LAB


def score_lab_recordings(names: Sequence[str], *options: str) -> str:
    """Return the output of `scripts/lab score` for these sets. Raises BadData if the lab is absent or fails."""
    if not FOLDER.is_dir():
        raise BadData(ABSENT)
    systems = [] if LAB in names else [name.partition("/")[2] for name in names]
    command = [sys.executable, "-m", "tests.lab", "score", *options, "--", *systems]
    done = subprocess.run(command, cwd=FOLDER.parents[1], capture_output=True, text=True, check=False)
    if done.returncode:
        raise BadData(f"The lab could not be scored.\n{done.stderr.strip()}")
    return done.stdout.strip()
