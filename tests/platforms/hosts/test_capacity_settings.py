"""The probe finds the limits on capacity in a file of any format, and nothing else."""

import random

import pytest

from incident_commander.platforms.hosts.probe.capacity.settings import find_capacity_settings

FILES = {
    "/etc/nginx/uwsgi.conf": (
        "worker_processes auto;\nevents {\n\tworker_connections 256; # é\n}\nserver {\n  listen 80;\n"
        "  limit_conn addr 10;\n}\nupstream app {\n  server a:80 max_conns=30;\n}\n",
        {"events/worker_connections": "process_connections 256", "upstream app/server a/max_conns": "pool 30"},
    ),
    "/etc/haproxy/haproxy.cfg": (
        "global\n  maxconn 200\n  maxconnrate 5\nfrontend web\n  maxconn 100\nbackend app\n  server a a:80 maxconn 8\n",
        {
            "global/maxconn": "connections 200",
            "frontend web/maxconn": "connections 100",
            "backend app/server a/maxconn": "pool 8",
        },
    ),
    "/etc/apache2/mpm.conf": (
        "<IfModule event>\r\n MaxRequestWorkers 150\r\n MinSpareThreads 25\r\n MaxConnectionsPerChild 9\r\n</IfModule>",
        {"IfModule event/MaxRequestWorkers": "workers 150"},
    ),
    "/etc/php/www.conf": (
        "[www]\npm.max_children = 5\n;pm.max_children = 9\nphp_admin_value[memory_limit] = 64M\nlisten = 9000\n",
        {"www/pm.max_children": "workers 5", "www/memory_limit": "memory 64M"},
    ),
    "/etc/pgbouncer/pgbouncer.ini": (
        "[databases]\nshop = port=5432 pool_size=4\n[pgbouncer]\nmax_client_conn = 60\nmin_pool_size = 2\n",
        {"databases/shop/pool_size": "pool 4", "pgbouncer/max_client_conn": "connections 60"},
    ),
    "/etc/postgresql/postgresql.conf": (
        "max_connections = 20\t# restart\nshared_buffers = '128MB'\nwork_mem = 4096\nmax_worker_processes = 8\n",
        {"max_connections": "connections 20", "shared_buffers": "memory 128MB"},
    ),
    "/etc/redis/redis.conf": (
        "maxmemory 0\nmaxclients 10\nmaxclients 20\ntcp-backlog 511\n",
        {"tcp-backlog": "backlog 511"},
    ),
    "/etc/memcached.conf": ("-m 64\n-p 11211\n-c 1024\n", {"-m": "memory 64", "-c": "connections 1024"}),
    "/etc/squid/squid.conf": ("cache_mem 256 MB\nhttp_port 3128\n", {"cache_mem": "memory 256 MB"}),
    "/etc/uwsgi/app.ini": ("[uwsgi]\nlisten = 100\nthreads = 1.5\n", {"uwsgi/listen": "backlog 100"}),
    "/etc/default/app": (
        'OPTIONS="--workers 2 --port 80 -Xmx512m"\nDB_MAX_CONNECTIONS=7\n',
        {"OPTIONS/--workers": "workers 2", "OPTIONS/-Xmx": "memory 512m", "DB_MAX_CONNECTIONS": "pool 7"},
    ),
    "/etc/app/app.yml": (
        "pool:\n  size: 5\nrate_limit:\n  max_connections: 9\nauth:\n  workers: 2\n"
        "max_clients: 2147483647\nthreads: -1\n",
        {"pool/size": "pool 5"},
    ),
    "/etc/app/app.json": (
        '{\n  "http": {\n    "maxConnections": 50,\n    "perIpMaxConnections": 2\n  },\n  "workerId": 3\n}',
        {"http/maxConnections": "connections 50"},
    ),
}


@pytest.mark.parametrize("path", FILES)
def test_only_the_limits_on_capacity_are_found(path):
    text, expected = FILES[path]
    settings = find_capacity_settings(path, text.encode())
    assert {setting.name: f"{setting.resource} {setting.value}{setting.unit}" for setting in settings} == expected


def test_in_any_mixture_of_lines_a_limit_has_a_name_of_its_own_and_the_position_of_its_digits():
    generator = random.Random(3)
    lines = [line for text, _ in FILES.values() for line in text.encode().splitlines(keepends=True)]
    for _ in range(200):
        content = b"".join(generator.choices([*lines, b"\xff\n", b"[a/b]\n"], k=30))
        settings = find_capacity_settings("/etc/app/app.conf", content)
        assert len({setting.name for setting in settings}) == len(settings)
        for setting in settings:
            assert content[setting.start : setting.end] == str(setting.value).encode()
            assert not content[setting.start - 1 : setting.start].isdigit()
            assert not content[setting.end : setting.end + 1].isdigit()
