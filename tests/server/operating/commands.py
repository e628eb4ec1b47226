"""Runs commands within the test's process, in its folder."""

import os
import sys
from collections.abc import Callable
from unittest.mock import patch

import pytest

from incident_commander.server import cli

Command = Callable[..., tuple[int, str]]


def run(capsys: pytest.CaptureFixture[str], *arguments: str, **settings: str) -> tuple[int, str]:
    """The exit status and all output of a command with these settings."""
    with (
        patch.dict(os.environ, settings),
        patch.object(sys, "argv", ["incident-commander", *arguments]),
        pytest.raises(SystemExit) as ended,
    ):
        cli.main()
    return int(ended.value.code or 0), "".join(capsys.readouterr())
