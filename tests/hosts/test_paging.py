"""A host that does not answer never delays a page."""

import asyncio
from functools import partial

import pytest

from incident_commander.bench.chaos.servers import open_http_receiver
from incident_commander.platforms.hosts.client import fleet, ssh
from incident_commander.platforms.hosts.telemetry import reports

from ..core.store.databases import sqlite_home
from ..incidents.serving import commander, post
from ..server.operating.test_broken_parts import until
from .private_host import require_programs
from .ssh_keys import SSH_TABLE, hosts_file, new_key

pytestmark = [pytest.mark.full, pytest.mark.usefixtures("external_programs")]

HUNG_AFTER_SECONDS = 600


async def test_an_alert_is_paged_while_its_host_accepts_connections_and_never_answers(tmp_path, monkeypatch):
    """No request to the host times out during the test, so a page that waited for one would never arrive."""
    require_programs("ssh")
    monkeypatch.setitem(ssh._OPTIONS, "ConnectTimeout", str(HUNG_AFTER_SECONDS))
    monkeypatch.setattr(fleet, "SshTransport", partial(ssh.SshTransport, max_seconds=HUNG_AFTER_SECONDS))
    monkeypatch.setattr(reports, "MAX_REPORT_SECONDS", HUNG_AFTER_SECONDS)
    pages, connections = [], []
    silent = await asyncio.start_server(lambda reader, writer: connections.append(writer), "127.0.0.1", 0)
    entry = f'address = "127.0.0.1"\nport = {silent.sockets[0].getsockname()[1]}\n'
    file = hosts_file(tmp_path, f'{SSH_TABLE}[hosts.web-1]\n{entry}host_key = "{new_key(tmp_path / "host")}"\n')
    alert = {"alertname": "Down", "service": "billing", "host": "web-1", "severity": "critical"}
    with open_http_receiver(pages) as port:
        settings = {"hosts_file": file, "notify_urls": [f"json://127.0.0.1:{port}"]}
        async with silent, commander(sqlite_home(tmp_path), **settings) as serving:
            await post(serving, alert)
            await until(lambda: pages)
            await until(lambda: connections)
            assert b"billing" in pages[0]
            silent.close()
            for each in connections:
                each.close()
