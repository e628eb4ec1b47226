"""Caches the right answer and the baselines of each scenario and seed on disk.

Computing these results accounts for a third of a demo run's duration.
"""

import hashlib
import logging
import os
import sys
from functools import cache
from pathlib import Path

import numpy as np
from pydantic import ValidationError

from incident_commander.core.settings import PACKAGE

from ..assumptions import Assumptions
from ..topology import Company
from .courses import Hindsight, compute_hindsight

log = logging.getLogger(__name__)

MAX_CACHED_FILES = 200


def load_or_compute_hindsight(
    folder: Path, scenario: str, seed: int, figures: Assumptions, company: Company | None = None
) -> Hindsight:
    """Return the result of `compute_hindsight`. A result cached in `folder` is reused if the code has not changed."""
    key = hashlib.sha256(repr((_code(), scenario, seed, figures, company)).encode()).hexdigest()
    file = folder / f"{key}.json"
    try:
        return Hindsight.model_validate_json(file.read_bytes())
    except OSError, ValidationError:  # not there, or not yet written to its end
        found = compute_hindsight(scenario, seed, figures, company)
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        file.touch(0o600)
        file.write_text(found.model_dump_json(), "utf-8")
        for old in sorted(folder.glob("*.json"), key=os.path.getmtime)[:-MAX_CACHED_FILES]:
            old.unlink(missing_ok=True)
    except OSError as error:
        log.info("the baselines of a demo run are not cached: %s", error)
    return found


@cache
def _code() -> str:
    """Return a hash of the package's code and data files, and of the Python and NumPy versions."""
    digest = hashlib.sha256(f"{sys.version} {np.__version__}".encode())
    for path in sorted((*PACKAGE.rglob("*.py"), *PACKAGE.rglob("*.toml"))):
        digest.update(path.read_bytes())
    return digest.hexdigest()
