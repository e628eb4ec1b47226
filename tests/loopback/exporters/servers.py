"""Debian's MariaDB, PostgreSQL, Redis, nginx and HAProxy with their exporters, each under a known load and fault.

`READS` in tests/telemetry/prometheus/exporters.py says what follows from the numbers here.
"""

import getpass
import os
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

import httpx
import psycopg

from tests.http_server import QuietHandler, http_server
from tests.postgres import postgres_server
from tests.running import ProcessGroup, free_port, require_program, wait_until

WAIT_SECONDS = 120.0
REFUSED = 5
"""How many connections a full server refuses in a burst."""


@dataclass(slots=True)
class Servers:
    """The running servers.

    Attributes:
        jobs: Host and port of each exporter, by the name of its scrape job.
        bursts: Each sends one server a known number of requests.
        stops: Each ends one server and leaves its exporter running.
    """

    folder: Path
    stack: ExitStack
    jobs: dict[str, str] = field(default_factory=dict)
    bursts: list[Callable[[], None]] = field(default_factory=list)
    stops: list[Callable[[], None]] = field(default_factory=list)

    def burst(self) -> None:
        """Send each server its requests."""
        for burst in self.bursts:
            burst()

    def start(self, name: str, command: Sequence[str], port: int, **environment: str) -> ProcessGroup:
        """Start a program, and wait until it listens."""
        program, log = require_program(command[0]), self.folder / f"{name}.log"
        group = ProcessGroup([program, *command[1:]], log=log, cwd=self.folder, env={**os.environ, **environment})
        self.stack.enter_context(group)

        def listens() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        group.wait_until(listens, WAIT_SECONDS, name)
        return group

    def export(self, job: str, kind: str, *options: str, **environment: str) -> None:
        """Start Debian's exporter of a kind of server."""
        self.jobs[job] = f"127.0.0.1:{(port := free_port())}"
        command = [f"prometheus-{kind}-exporter", f"--web.listen-address={self.jobs[job]}", *options]
        self.start(f"{job}-exporter", command, port, **environment)


@contextmanager
def running_servers(folder: Path) -> Iterator[Servers]:
    """All servers, with the connections that they hold throughout."""
    with ExitStack() as stack:
        servers = Servers(folder, stack)
        _mariadb(servers)
        _postgres(servers)
        _redis(servers, "cache")
        _redis(servers, "managed-cache", "--rename-command", "CONFIG", "")
        _nginx(servers)
        _haproxy(servers)
        yield servers


def _mariadb(servers: Servers) -> None:
    """It holds 14 of 20 connections. A burst is 200 statements, and more connections than it allows."""
    port, data = free_port(), servers.folder / "mariadb"
    data.mkdir()
    options = [f"--datadir={data}", f"--user={getpass.getuser()}", "--socket=socket", "--bind-address=127.0.0.1"]
    options += [f"--port={port}", "--skip-grant-tables", "--max-connections=20", "--connect-timeout=3600"]
    options += ["--innodb-buffer-pool-size=8M", "--innodb-log-file-size=4M", "--skip-name-resolve"]
    servers.stops.append(servers.start("mariadb", ["mariadbd", "--no-defaults", *options], port).stop)

    def run(statements: str) -> bool:
        command = [require_program("mariadb"), "--no-defaults", "--host=127.0.0.1", f"--port={port}", "-e", statements]
        return subprocess.run(command, capture_output=True).returncode == 0

    def is_accepted(connection: socket.socket) -> bool:
        return b"Too many connections" not in connection.recv(200)

    def burst() -> None:
        wait_until(lambda: run("SELECT * FROM shop.orders;" * 200), WAIT_SECONDS, "MariaDB's answers")
        _overflow(port, is_accepted)

    table = "CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY); INSERT INTO shop.orders VALUES (1)"
    wait_until(lambda: run(table), WAIT_SECONDS, "MariaDB's table")
    _hold(servers, port, 14, is_accepted)
    servers.bursts.append(burst)
    servers.export("orders-db", "mysqld", DATA_SOURCE_NAME=f"monitoring@(127.0.0.1:{port})/")


def _postgres(servers: Servers) -> None:
    """It holds 24 of 100 connections. A burst is 150 commits and 50 rollbacks."""
    server = servers.stack.enter_context(postgres_server())
    server.execute("CREATE ROLE monitoring LOGIN PASSWORD 'monitoring' IN ROLE pg_monitor")
    server.execute("CREATE TABLE accounts AS SELECT 1 AS id")
    url = server.url("postgres")
    for _ in range(24):
        servers.stack.callback(psycopg.connect(url, autocommit=True).close)

    def burst() -> None:
        with psycopg.connect(url, prepare_threshold=None) as connection:
            for number in range(200):
                connection.execute("SELECT * FROM accounts")
                (connection.commit if number % 4 else connection.rollback)()
            connection.execute("SELECT pg_stat_force_next_flush()")

    servers.bursts.append(burst)
    servers.stops.append(server.stop)
    source = f"postgresql://monitoring:monitoring@{url.rpartition('@')[2]}?sslmode=disable"
    servers.export("accounts-db", "postgres", DATA_SOURCE_NAME=source)


def _redis(servers: Servers, job: str, *options: str) -> None:
    """It holds 9 of 20 connections, and evicts keys. A burst is 150 hits, 50 misses, and too many connections."""
    port = free_port()
    limits = ["--maxclients", "20", "--maxmemory", "8mb", "--maxmemory-policy", "volatile-lru"]
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "", *limits, *options]
    servers.stops.append(servers.start(job, command, port).stop)

    def answer(connection: socket.socket, command: str = "PING") -> bytes:
        connection.sendall(f"{command}\r\n".encode())
        return connection.recv(200)

    def is_accepted(connection: socket.socket) -> bool:
        return answer(connection) == b"+PONG\r\n"

    client = _hold(servers, port, 9, is_accepted)[0]
    answer(client, "SET known 1")
    for number in range(1000):
        assert answer(client, f"SET page{number} {'x' * 10_000} EX 3600") == b"+OK\r\n"

    def burst() -> None:
        for number in range(200):
            answer(client, "GET known" if number % 4 else "GET unknown")
        _overflow(port, is_accepted)

    servers.bursts.append(burst)
    servers.export(job, "redis", f"--redis.addr=redis://127.0.0.1:{port}")


def _nginx(servers: Servers) -> None:
    """It holds 9 unfinished requests. A burst is 200 requests, and more connections than it has places for."""
    port = free_port()
    temporary = "".join(f"{kind}_temp_path .;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (servers.folder / "nginx.conf").write_text(f"""
        daemon off; master_process off; pid nginx.pid;
        events {{ worker_connections 20; }}
        http {{
            access_log off; client_header_timeout 1h; {temporary}
            server {{ listen 127.0.0.1:{port}; location / {{ return 204; }} location /status {{ stub_status; }} }}
        }}""")
    command = ["nginx", "-p", str(servers.folder), "-c", "nginx.conf", "-e", "stderr"]
    servers.stops.append(servers.start("nginx", command, port).stop)

    def is_accepted(connection: socket.socket) -> bool:
        # nginx closes idle connections to make room, but not one in which a second request has begun.
        connection.sendall(b"GET / HTTP/1.1\r\nHost: shop\r\n\r\nGET / HTTP/1.1\r\n")
        return bool(connection.recv(500))

    def burst() -> None:
        with httpx.Client(timeout=WAIT_SECONDS, verify=False) as client:
            for _ in range(200):
                client.get(f"http://127.0.0.1:{port}/")
        _overflow(port, is_accepted)

    _hold(servers, port, 9, is_accepted)
    servers.bursts.append(burst)
    servers.export("nginx", "nginx", f"--nginx.scrape-uri=http://127.0.0.1:{port}/status")


def _haproxy(servers: Servers) -> None:
    """5 of 10 sessions wait for a server that takes one. Of a burst's 200 requests, 50 go to a server that is down."""

    class Shop(QuietHandler):
        def do_GET(self) -> None:
            time.sleep(0.02)
            self.send_response(204)
            self.end_headers()

    shop = servers.stack.enter_context(http_server(Shop)).removeprefix("http://")
    stuck = servers.stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
    down = servers.stack.enter_context(socket.socket())
    down.bind(("127.0.0.1", 0))
    port, stats = free_port(), free_port()
    (servers.folder / "haproxy.cfg").write_text(f"""
        global
            maxconn 1000
        defaults
            mode http
            retries 0
            timeout connect 1h
            timeout client 1h
            timeout server 1h
        frontend web
            bind 127.0.0.1:{port}
            maxconn 10
            http-request return status 204 if {{ path /home }}
            http-request deny deny_status 404 if {{ path /missing }}
            use_backend %[path,field(2,/)]
        frontend stats
            bind 127.0.0.1:{stats}
            http-request use-service prometheus-exporter if {{ path /metrics }}
            stats uri /stats
        backend slow
            server one {shop}
        backend stuck
            server one 127.0.0.1:{stuck} maxconn 1
        backend down
            server one 127.0.0.1:{down.getsockname()[1]}
        \n""")
    servers.start("haproxy", ["haproxy", "-db", "-f", "haproxy.cfg"], stats)
    with httpx.Client(timeout=WAIT_SECONDS, verify=False) as client, ThreadPoolExecutor(5) as pool:
        list(pool.map(client.get, [f"http://127.0.0.1:{port}/slow"] * 520))  # its mean is too low before 512 requests
    _hold(servers, port, 5, lambda connection: bool(connection.send(b"GET /stuck HTTP/1.1\r\nHost: shop\r\n\r\n")))

    def burst() -> None:
        with httpx.Client(timeout=WAIT_SECONDS, verify=False) as client:
            for path in ["slow"] + ["home"] * 129 + ["missing"] * 20 + ["down"] * 50:
                client.get(f"http://127.0.0.1:{port}/{path}")

    servers.bursts.append(burst)
    servers.jobs["haproxy"] = f"127.0.0.1:{stats}"
    servers.export("balancer", "haproxy", f"--haproxy.scrape-uri=http://127.0.0.1:{stats}/stats;csv")


def _hold(servers: Servers, port: int, count: int, begin: Callable[[socket.socket], bool]) -> list[socket.socket]:
    """Open connections that last as long as the servers."""
    held = [servers.stack.enter_context(_connection(port)) for _ in range(count)]
    assert all(map(begin, held))
    return held


def _overflow(port: int, is_accepted: Callable[[socket.socket], bool]) -> None:
    """Open connections until `REFUSED` of them were refused, and close them all."""
    refused = 0
    with ExitStack() as opened:
        for _ in range(100):
            with suppress(ConnectionError):
                if is_accepted(opened.enter_context(_connection(port))):
                    continue
            if (refused := refused + 1) == REFUSED:
                return
    raise AssertionError(f"the server on port {port} refused only {refused} connections")


def _connection(port: int) -> socket.socket:
    return socket.create_connection(("127.0.0.1", port), timeout=WAIT_SECONDS)
