"""Checks a server that runs in a container or a private host."""

import json
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from . import visitor

NOTIFY_URLS = json.dumps([f"json://127.0.0.1:{visitor.WEBHOOK_PORT}"])
PYTHON_HOME = Path(sys.base_prefix).resolve()
"""The Python that runs the tests. Hosts and images get it as /usr/local, because that of Debian is too old."""


def check_server(python: Sequence[str], token: str, alert_name: str, earlier_alerts: Sequence[str] = ()) -> None:
    """Assert that the server pages for a new alert, serves its pages, and still has the earlier alerts.

    Args:
        python: The command that runs Python next to the server.
    """
    script = Path(visitor.__file__).read_text()
    done = subprocess.run([*python, "-", alert_name, token], input=script, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    seen = json.loads(done.stdout)
    assert alert_name in seen["page"]
    assert "/assets/" in seen["/ops"]
    assert "Host it for a team" in seen["/manual/"]
    assert json.loads(seen["/api/ledger/verify"])["valid"]
    for name in (*earlier_alerts, alert_name):
        assert name in seen["/api/incidents"]
