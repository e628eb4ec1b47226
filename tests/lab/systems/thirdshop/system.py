"""The programs of the news site, and the truth about its components."""

from pathlib import Path

from tests.lab import shops
from tests.lab.description import Program, System

from .faults import FAULTS

_WEB_PORTS = {"web-1": 8001, "web-2": 8002, "web-3": 8003}
_GUNICORN = (
    "gunicorn --bind=127.0.0.1:{port} --chdir=/srv/news --no-control-socket"
    " --workers=1 --threads=12 --graceful-timeout=4 --keep-alive=75 web:application"
)
# The list is complete and is installed without dependencies, because the PgBouncer exporter pins versions from 2020.
# Debian's exporter cannot replace it: it reads a column that Debian's PgBouncer no longer has.
_PYPI = (
    "--no-deps",
    "aiohappyeyeballs==2.7.1",
    "aiohttp==3.14.5",
    "aiosignal==1.4.0",
    "asgiref==3.14.0",
    "async-timeout==5.0.1",
    "attrs==26.1.0",
    "certifi==2026.10.19.post1",
    "charset-normalizer==3.5.3",
    "click==8.5.1",
    "croniter==8.0.1",
    "Django==5.2.20",
    "django-prometheus==2.5.0",
    "frozenlist==1.8.0",
    "gunicorn==27.0.1",
    "idna==3.22",
    "multidict==7.3.0",
    "prometheus-pgbouncer-exporter==2.1.2",
    "prometheus_client==0.27.0",
    "propcache==0.5.4",
    "psycopg2-binary==2.9.13",
    "PyJWT==2.15.1",
    "pymemcache==4.0.0",
    "python-dateutil==4.0.0",
    "python-json-logger==2.0.7",
    "PyYAML==6.0.5",
    "redis==5.3.1",
    "requests==2.34.2",
    "rq==2.12.0",
    "rq-exporter==3.1.0",
    "sqlparse==0.6.1",
    "typing_extensions==4.16.0",
    "tzdata==2026.6",
    "urllib3==2.8.1",
    "yarl==1.25.1",
)

SYSTEM = System(
    folder=Path(__file__).parent,
    machines={},
    debian=(
        "python3-venv",
        "caddy",
        "postgresql",
        "pgbouncer",
        "memcached",
        "redis-server",
        "prometheus-node-exporter",
        "prometheus-postgres-exporter",
        "prometheus-redis-exporter",
        "prometheus-process-exporter",
    ),
    pypi=_PYPI,
    programs=(
        shops.postgres("news", "max_connections=40", "jit=off", "synchronous_commit=off", "max_parallel_workers=0"),
        Program(
            "redis",
            "redis-server --bind 127.0.0.1 --save '' --maxmemory 48mb --maxmemory-policy noeviction",
            ready="127.0.0.1:6379",
        ),
        Program("pgbouncer", "pgbouncer /etc/pgbouncer/pgbouncer.ini", user="postgres", ready="127.0.0.1:6432"),
        Program("memcached", "memcached -l 127.0.0.1 -U 0 -m 32 -t 2", user="memcache", ready="127.0.0.1:11211"),
        shops.application("paywall", "prlimit --nofile=96 python /srv/news/paywall.py", 8010),
        shops.application("moderator", "python /srv/news/moderator.py", 8020),
        *(shops.application(name, _GUNICORN.format(port=port), port) for name, port in _WEB_PORTS.items()),
        Program("caddy", "caddy run --config /etc/caddy/Caddyfile", ready="127.0.0.1:8080"),
        shops.node_exporter(),
        shops.exporter(
            "process", 9256, "-config.path=/etc/prometheus/process-exporter.yml -threads=false -gather-smaps=false"
        ),
        shops.postgres_exporter("news", "--extend.query-path=/etc/prometheus/postgres-queries.yml"),
        shops.exporter("redis", 9121, "-redis.addr=redis://127.0.0.1:6379"),
        Program(
            "pgbouncer-exporter",
            "pgbouncer-exporter --config /etc/prometheus/pgbouncer-exporter.yml",
            ready="127.0.0.1:9127",
        ),
        Program(
            "rq-exporter",
            "python -m rq_exporter --host=127.0.0.1 --port=9726 --redis-url=redis://127.0.0.1:6379",
            ready="127.0.0.1:9726",
        ),
        Program("newsletter", "python /srv/news/jobs.py newsletter", autostart=False),
        Program("tracker", "python /srv/news/jobs.py tracker", autostart=False),
        Program("blog", "python /srv/news/jobs.py blog", ready="127.0.0.1:8030", autostart=False),
        shops.load(
            "127.0.0.1:8080",
            "15 GET /",
            "48 GET /articles/{n}",
            "16 GET /articles/{n}/comments",
            "6 GET /readers/Reader{n}",
            "15 POST /articles/{n}/comments/new",
        ),
    ),
    logs={
        "web": shops.output_of(*_WEB_PORTS),
        **{
            name: shops.output_of(name)
            for name in ("caddy", "paywall", "moderator", "memcached", "redis", "pgbouncer", "postgres")
        },
    },
    components={
        "caddy": ("127.0.0.1:2019", "127.0.0.1:8080"),
        "web": ("django", "gunicorn", *_WEB_PORTS, *(f"127.0.0.1:{port}" for port in _WEB_PORTS.values())),
        "paywall": ("127.0.0.1:8010",),
        "moderator": ("127.0.0.1:8020",),
        "memcached": ("127.0.0.1:11211",),
        "redis": ("redis-server", "rq", "moderation", "127.0.0.1:6379", "127.0.0.1:9121", "127.0.0.1:9726"),
        "pgbouncer": ("127.0.0.1:6432", "127.0.0.1:9127"),
        "postgres": ("postgresql", "news", "127.0.0.1:5432", "127.0.0.1:9187"),
        "node": ("thirdshop", "localhost", "127.0.0.1", "process", "127.0.0.1:9100", "127.0.0.1:9256"),
    },
    calls={
        "caddy": ("web",),
        "web": ("paywall", "memcached", "pgbouncer", "redis"),
        "moderator": ("redis", "pgbouncer"),
        "pgbouncer": ("postgres",),
    },
    faults=FAULTS,
)
