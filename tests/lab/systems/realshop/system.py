"""The programs of the shop, and the truth about its components."""

from pathlib import Path

from tests.lab import shops
from tests.lab.description import Program, Scenario, System

from .faults import FAULTS

_PYPI = (
    "aiohappyeyeballs==2.7.1",
    "aiohttp==3.14.5",
    "aiosignal==1.4.0",
    "annotated-doc==0.0.7",
    "annotated-types==0.8.0",
    "anyio==4.16.0",
    "attrs==26.1.0",
    "certifi==2026.10.19.post1",
    "click==8.5.1",
    "fastapi==0.168.1",
    "frozenlist==1.8.0",
    "h11==0.16.0",
    "httpcore==1.0.9",
    "httpx==0.29.0",
    "idna==3.22",
    "multidict==7.2.1",
    "opentelemetry-api==1.46.1",
    "prometheus-fastapi-instrumentator==8.1.0",
    "prometheus_client==0.27.0",
    "propcache==0.5.4",
    "psycopg==3.3.10",
    "psycopg-binary==3.3.10",
    "pydantic==2.14.4",
    "pydantic_core==2.50.5",
    "redis==8.2.1",
    "SQLAlchemy==2.1.10",
    "starlette==1.10.0",
    "starlette_exporter==0.24.0",
    "typing-inspection==0.4.5",
    "typing_extensions==4.16.0",
    "uvicorn==0.58.0",
    "yarl==1.25.1",
)

SYSTEM = System(
    folder=Path(__file__).parent,
    machines={},
    debian=(
        "python3-venv",
        "haproxy",
        "postgresql",
        "redis-server",
        "prometheus-node-exporter",
        "prometheus-postgres-exporter",
        "prometheus-redis-exporter",
    ),
    pypi=_PYPI,
    programs=(
        shops.postgres("shop", "max_connections=60"),
        Program("redis", "redis-server --bind 127.0.0.1 --save ''", ready="127.0.0.1:6379"),
        shops.application("payments", "python /srv/shop/payments.py", 8004),
        shops.application("catalog", "python /srv/shop/catalog.py", 8003),
        shops.application("orders", "python /srv/shop/orders.py", 8002),
        shops.application("shop-api", "python /srv/shop/shop_api.py", 8001),
        Program("haproxy", "haproxy -db -f /etc/haproxy/haproxy.cfg", ready="127.0.0.1:8405"),
        shops.node_exporter(),
        shops.postgres_exporter("shop"),
        shops.exporter("redis", 9121, "-redis.addr=redis://127.0.0.1:6379"),
        shops.load("127.0.0.1:8080", "65 GET /products/{n}", "35 POST /checkout?product={n}"),
    ),
    logs={
        name: shops.output_of(name)
        for name in ("haproxy", "shop-api", "orders", "catalog", "payments", "postgres", "redis")
    },
    components={
        "haproxy": ("127.0.0.1:8080", "127.0.0.1:8405"),
        "shop-api": ("127.0.0.1:8001",),
        "orders": ("127.0.0.1:8002",),
        "catalog": ("127.0.0.1:8003",),
        "payments": ("127.0.0.1:8004",),
        "postgres": ("postgresql", "127.0.0.1:5432", "127.0.0.1:9187"),
        "redis": ("127.0.0.1:6379", "127.0.0.1:9121"),
        "prometheus": ("127.0.0.1:9090",),
        "node": ("realshop", "localhost", "127.0.0.1", "127.0.0.1:9100"),
    },
    calls={
        "haproxy": ("shop-api",),
        "shop-api": ("catalog", "orders"),
        "orders": ("postgres", "payments"),
        "catalog": ("postgres", "redis"),
    },
    faults=FAULTS,
    scenarios={"second": Scenario({"slow": 0, "deploy": 10})},
)
