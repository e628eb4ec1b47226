"""The pages are built again exactly when something that they depend on has changed, and the server suits a proxy."""

import os
from unittest.mock import patch

import pytest

from incident_commander.cli.server import fingerprint, serve


@pytest.mark.parametrize(
    ("file", "builds"),
    [
        ("rxconfig.py", True),
        ("reflex.lock/package.json", True),
        ("assets/console.css", True),
        ("incident_commander/ui/ops/page.py", True),
        ("incident_commander/actions/catalogue.toml", True),
        ("incident_commander/ui/__pycache__/app.pyc", False),
        (".data/commander.db", False),
    ],
)
def test_a_changed_file(tmp_path, file, builds):
    (tmp_path / file).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / file).write_text("old")
    before = fingerprint(tmp_path, {})
    (tmp_path / file).write_text("new")
    assert (fingerprint(tmp_path, {}) != before) == builds


@pytest.mark.parametrize(
    ("name", "builds"),
    [
        ("IC_PORT", False),
        ("IC_PUBLIC_URL", False),
        ("REFLEX_REDIS_URL", False),
        ("REFLEX_API_URL", True),
        ("IC_DATA_DIR", False),
    ],
)
def test_a_changed_setting(tmp_path, name, builds):
    assert (fingerprint(tmp_path, {name: "1"}) != fingerprint(tmp_path, {name: "2"})) == builds


def test_idle_connections_outlast_those_of_load_balancers(tmp_path):
    """tests/e2e/hosting/test_behind_proxy.py waits on real connections."""
    with (
        patch.dict(os.environ, IC_CACHE_DIR=str(tmp_path)),
        patch("granian.server.Server") as server,
    ):
        serve("127.0.0.1", 8000)
    assert server.call_args.kwargs["http1_settings"].header_read_timeout > 600_000
