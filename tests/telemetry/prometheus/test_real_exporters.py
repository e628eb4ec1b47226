"""Debian's exporters of a machine, a PostgreSQL and a Redis, scraped by a real Prometheus: what they really export."""

import asyncio
import os
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path

import httpx

from incident_commander.domain.telemetry import Window
from incident_commander.telemetry.prometheus import PrometheusAt, PrometheusSource
from tests.loopback.monitoring import prometheus
from tests.postgres import PostgresServer
from tests.running import ProcessGroup, free_port, require_program, wait_until

SAMPLES = 8


async def test_a_machine_and_its_databases_are_read(postgres: PostgresServer, tmp_path: Path) -> None:
    ports = {name: free_port() for name in ("machine", "accounts-db", "cache")}
    redis = free_port()
    postgres.execute("CREATE ROLE monitoring LOGIN SUPERUSER PASSWORD 'monitoring'")  # the exporter allows no spaces
    url = f"postgresql://monitoring:monitoring@{postgres.url('postgres').rpartition('@')[2]}"
    commands = {
        "redis": [require_program("redis-server"), "--bind", "127.0.0.1", "--port", str(redis), "--save", ""],
        "machine": [require_program("prometheus-node-exporter"), "--collector.disable-defaults"]
        + [f"--collector.{name}" for name in ("cpu", "meminfo", "filesystem", "diskstats")],
        "accounts-db": [require_program("prometheus-postgres-exporter")],
        "cache": [require_program("prometheus-redis-exporter"), f"--redis.addr=redis://127.0.0.1:{redis}"],
    }
    with ExitStack() as running:
        for name, command in commands.items():
            listening = [f"--web.listen-address=127.0.0.1:{ports[name]}"] if name in ports else []
            environment = {**os.environ, "DATA_SOURCE_NAME": f"{url}?sslmode=disable"}
            log = tmp_path / f"{name}.log"
            running.enter_context(ProcessGroup([*command, *listening], log=log, cwd=tmp_path, env=environment))
        jobs = {name: f"127.0.0.1:{port}" for name, port in ports.items()}
        server = running.enter_context(prometheus(tmp_path / "prometheus", jobs=jobs))

        def enough() -> bool:
            query = "min(count_over_time(pg_up[1m]) and on () count_over_time(redis_up[1m]))"
            result = httpx.get(f"{server.url}/api/v1/query", params={"query": query}).json()["data"]["result"]
            return bool(result) and float(result[0]["value"][1]) >= SAMPLES

        wait_until(enough, 120, "enough scrapes")
        source = PrometheusSource(PrometheusAt(server.url))
        found: dict[str, set[str]] = {}
        async with asyncio.timeout(120):
            while not {"accounts-db", "cache", "127.0.0.1"} <= found.keys():  # a busy machine may have missed a scrape
                await asyncio.sleep(1)
                now = datetime.now(UTC)
                for each in await source.metrics(Window(start=now - timedelta(minutes=1), end=now)):
                    found.setdefault(each.service, set()).add(each.metric)
        state = await source.check()
        await source.close()

    assert state.state == "ok"
    database = {"instances", "request_rate", "connections_in_use", "connection_pool_utilization"}
    assert found["accounts-db"] >= database
    assert found["cache"] >= database | {"rejected_connections_rate"}
    assert found["127.0.0.1"] >= {"node_cpu_utilization", "node_memory_utilization"}
    assert not any("resident_memory_bytes" in found[name] for name in ("accounts-db", "cache")), "of the exporter"
