"""A real Prometheus watches real software run out of four resources, and each is reported in good time."""

import asyncio
import socket
import subprocess
import time
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta

import psycopg
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from incident_commander.core.telemetry import Window
from incident_commander.diagnosis.risks import assess_capacity_risk

from ..postgres import postgres_server
from ..running import free_port, require_program
from ..telemetry.prometheus.past import source_at
from .exporters.servers import Servers
from .monitoring import prometheus

SECONDS = 150
"""How long each resource lasts."""
DISK_BYTES, DESCRIPTORS, CONNECTIONS = 32 * 2**20, 320, 100


@pytest.mark.full
async def test_a_disk_descriptors_connections_and_a_certificate_are_reported_with_half_their_time_left(tmp_path):
    with ExitStack() as stack:
        servers = Servers(tmp_path, stack)
        fill, leak, connect = _disk(servers), _descriptors(servers), _connections(servers)
        start = time.time()
        probe = _certificate(servers, datetime.fromtimestamp(start + SECONDS, UTC))
        jobs = [{"job_name": job, "static_configs": [{"targets": [at]}]} for job, at in servers.jobs.items()]
        url = stack.enter_context(prometheus(tmp_path / "prometheus", scrape_configs=[*jobs, probe])).url
        wanted = {("127.0.0.1", "disk"), ("mailer", "descriptors"), ("orders-db", "connections"), ("shop", "expiry")}
        reported, scanned = {}, 10.0
        async with source_at(url) as source:
            while (passed := time.time() - start) < SECONDS / 2 and not wanted <= reported.keys():
                for use in (fill, leak, connect):
                    use(passed / SECONDS)
                if passed > scanned + 5:
                    scanned, now = passed, datetime.now(UTC)
                    read = await source.capacities(Window(start=now - timedelta(days=14), end=now), 100)
                    for risk in filter(None, (assess_capacity_risk(each, now) for each in read.found)):
                        reported.setdefault((risk.service, risk.kind), risk)
                await asyncio.sleep(0.25)
    for key, risk in reported.items():
        found, expected = risk.at.timestamp() - start, risk.expected_at.timestamp() - start
        print(f"{key}: reported after {found:.0f} s, expected after {expected:.0f} s. {risk.what} {risk.evidence}")
    assert reported.keys() == wanted
    assert all(abs(risk.expected_at.timestamp() - start - SECONDS) < SECONDS / 3 for risk in reported.values())


def _disk(servers):
    """Mount a small file system. Return a function that fills a share of it."""
    folder = servers.folder / "disk"
    folder.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", folder]).returncode:
        pytest.skip("mounting a file system needs root")
    servers.stack.callback(subprocess.run, ["umount", folder], check=True)
    only_this = f"--collector.filesystem.mount-points-exclude={_all_except(str(folder))}"
    servers.export("node", "node", "--collector.disable-defaults", "--collector.filesystem", only_this)
    log = servers.stack.enter_context((folder / "orders.log").open("wb", buffering=0))
    return lambda share: log.write(bytes(int(share * DISK_BYTES) - log.tell()))


def _all_except(path):
    """Return a pattern for the paths that do not begin with this one. The exporter's syntax has no negation."""
    return "^(" + "|".join(f".{{{at}}}($|[^{letter}])" for at, letter in enumerate(path)) + ")"


def _descriptors(servers):
    """Start Alertmanager with few descriptors. Return a function that uses a share of them for idle clients."""
    port, held = free_port(), []
    (servers.folder / "mailer.yml").write_text("{route: {receiver: nobody}, receivers: [{name: nobody}]}")
    options = ["--config.file=mailer.yml", "--storage.path=mailer", "--cluster.listen-address="]
    program = [require_program("prometheus-alertmanager"), f"--web.listen-address=127.0.0.1:{port}", *options]
    servers.start("mailer", ["prlimit", f"--nofile={DESCRIPTORS}", *program], port)
    servers.jobs["mailer"] = f"127.0.0.1:{port}"

    def leak(share):
        while len(held) < share * (DESCRIPTORS - 10):
            held.append(servers.stack.enter_context(socket.create_connection(("127.0.0.1", port))))

    return leak


def _connections(servers):
    """Start PostgreSQL. Return a function that holds a share of its connections."""
    server, held = servers.stack.enter_context(postgres_server()), []
    url = server.url("postgres")
    server.execute("CREATE ROLE monitoring LOGIN PASSWORD 'monitoring' IN ROLE pg_monitor")
    source = f"postgresql://monitoring:monitoring@{url.rpartition('@')[2]}?sslmode=disable"
    servers.export("orders-db", "postgres", DATA_SOURCE_NAME=source)

    def connect(share):
        while len(held) < share * CONNECTIONS:
            held.append(servers.stack.enter_context(psycopg.connect(url, autocommit=True)))

    return connect


def _certificate(servers, expiry):
    """Serve a short-lived certificate with OpenSSL. Return the scrape job that probes it."""
    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string("CN=shop")
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, expiry - timedelta(days=1), expiry)
    pem = serialization.Encoding.PEM
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    (servers.folder / "shop.pem").write_bytes(builder.sign(key, hashes.SHA256()).public_bytes(pem) + private)
    port = free_port()
    servers.start("shop", ["openssl", "s_server", "-accept", f"127.0.0.1:{port}", "-cert", "shop.pem", "-www"], port)
    module = "{prober: tcp, tcp: {tls: true, tls_config: {insecure_skip_verify: true}}}"
    (servers.folder / "blackbox.yml").write_text(f"modules: {{tls: {module}}}")
    servers.export("blackbox", "blackbox", "--config.file=blackbox.yml", "--timeout-offset=0.1")
    return {
        "job_name": "blackbox",
        "metrics_path": "/probe",
        "params": {"module": ["tls"], "target": [f"127.0.0.1:{port}"]},
        "static_configs": [{"targets": [servers.jobs.pop("blackbox")], "labels": {"service": "shop"}}],
    }
