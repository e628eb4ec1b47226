"""A real Prometheus that scrapes an invented fleet of any size. One server on 127.0.0.1 answers for all targets."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cache
from itertools import product
from pathlib import Path
from urllib.parse import urlsplit

from .. import http_client
from ..http_server import QuietHandler, http_server
from ..running import wait_until
from .monitoring import Server, prometheus

SCRAPE_INTERVAL = "30s"
BUCKETS = ("0.005", "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1", "2.5", "5", "+Inf")
EXPORTERS = ("node", "postgres", "redis", "haproxy")

Jobs = Mapping[str, Sequence[str]]
"""The instances of each job. They are only labels: Prometheus never connects to them."""


def fleet(applications: int, replicas: int) -> Jobs:
    """Return the jobs of some applications, their machines and the servers that they share."""
    machines = [f"host{n}" for n in range(applications * replicas // 9)]
    jobs = {
        f"app{n}": [f"{machines[(n * replicas + each) % len(machines)]}:{20000 + n}" for each in range(replicas)]
        for n in range(applications)
    }
    shared = {"postgres": ["db1:9187"], "redis": ["cache1:9121"], "haproxy": ["edge1:8404"]}
    return jobs | shared | {"node": [f"{name}:9100" for name in machines]}


@contextmanager
def scraped(folder: Path, jobs: Jobs, routes: int = 13, customers: int = 110_000) -> Iterator[Server]:
    """Yield a Prometheus that has scraped every target once.

    Args:
        routes: The number of routes of an application. Each adds 30 series to each of its targets.
        customers: The number of series of the one high-cardinality metric.
    """

    @cache
    def exposition(job: str) -> bytes:
        lines = _exporter(job, jobs, customers) if job in EXPORTERS else _application(job, routes)
        return "".join(f"{line}\n" for line in lines).encode()

    class Targets(QuietHandler):
        def do_GET(self) -> None:
            body = exposition(self.path.strip("/"))
            self.send_response(200)
            self.send_header("Content-Type", "text/plain; version=0.0.4")
            self.send_header("Content-Length", str(len(body)))
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(body)

    with http_server(Targets) as url:
        configs = [
            {
                "job_name": job,
                "metrics_path": f"/{job}",
                "scrape_interval": SCRAPE_INTERVAL,
                "scrape_timeout": SCRAPE_INTERVAL,
                "static_configs": [{"targets": [urlsplit(url).netloc], "labels": {"instance": at}} for at in instances],
            }
            for job, instances in jobs.items()
        ]
        with prometheus(folder, scrape_configs=configs) as server:
            targets = sum(map(len, jobs.values()))
            wait_until(lambda: _targets_up(server) == targets, 300, "a scrape of every target")
            yield server


def own_metric(server: Server, name: str) -> float:
    """Return the sum of the series that start with `name` in the metrics that Prometheus exposes about itself."""
    lines = http_client.get(f"{server.url}/metrics").text.splitlines()
    return sum(float(line.rpartition(" ")[2]) for line in lines if line.startswith(name))


def _targets_up(server: Server) -> int:
    answer = http_client.get(f"{server.url}/api/v1/query", params={"query": "sum(up) or vector(0)"})
    return int(answer.raise_for_status().json()["data"]["result"][0]["value"][1])


def _application(job: str, routes: int) -> Iterator[str]:
    requests = [f'route="/route{n}",method="{method}"' for n, method in product(range(routes), ("GET", "POST"))]
    yield from _family("http_requests_total", *(f'{each},code="{code}"' for each in requests for code in (200, 500)))
    yield "# TYPE http_request_duration_seconds histogram"
    for each in requests:
        yield from (f'http_request_duration_seconds_bucket{{{each},le="{le}"}} 1' for le in BUCKETS)
        yield from (f"http_request_duration_seconds_{end}{{{each}}} 1" for end in ("sum", "count"))
    yield from _family("http_client_requests_total", f'server_address="app{int(job.removeprefix("app")) // 2}"')
    yield from _family("db_client_operations_total", 'db_system_name="postgresql"')
    yield from _family("process_cpu_seconds_total", "")
    if routes:
        for n in range(35):
            yield from _family(f"go_memstats_class{n}_bytes", "")
        for thing in ("orders", "jobs", "cache", "queue", "workers"):
            for end in ("total", "errors_total", "active", "max"):
                yield from _family(f"{job}_{thing}_{end}", "")


def _exporter(job: str, jobs: Jobs, customers: int) -> Iterator[str]:
    if job == "node":
        modes = ("idle", "iowait", "irq", "nice", "softirq", "steal", "system", "user")
        yield from _family("node_cpu_seconds_total", *(f'cpu="{n}",mode="{m}"' for n, m in product(range(48), modes)))
        yield from _family("node_boot_time_seconds", "")
        yield from _family("node_memory_MemTotal_bytes", "")
    elif job == "postgres":
        yield from _family("pg_up", "")
        yield from _family("pg_database_size_bytes", *(f'datname="customer{n}"' for n in range(customers)))
    elif job == "redis":
        yield from _family("redis_up", "")
        yield from _family("redis_commands_processed_total", "")
    else:
        backends = [name for name in jobs if name not in EXPORTERS]
        yield from _family("haproxy_process_build_info", "")
        yield from _family("haproxy_backend_http_responses_total", *(f'proxy="be_{n}",code="2xx"' for n in backends))


def _family(name: str, *series: str) -> Iterator[str]:
    yield f"# HELP {name} The {name.replace('_', ' ')}."
    yield f"# TYPE {name} {'counter' if name.endswith('_total') else 'gauge'}"
    yield from (f"{name}{{{labels}}} 1" for labels in series)
