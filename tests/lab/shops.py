"""What realshop, othershop and thirdshop have in common: load, releases, and some of their programs."""

import json
import shlex
import shutil
import time
import urllib.request
from pathlib import Path

from .description import Program
from .host import Host

_FOLDER = Path("/srv/shops")
_FIRST_RELEASE = "1.0"
_CHANGE_EVENTS = "http://127.0.0.1:9099/v2/change/enqueue"
_MISTAKEN_RULE = Path("/etc/prometheus/false-alarm.yml")
_RULES = Path("/etc/prometheus/rules")
_NODE_COLLECTORS = "cpu diskstats filefd loadavg meminfo netdev netstat pressure sockstat stat time uname vmstat"
_NOT_BELOW_SRV = "^/($|[^s]|s($|[^r])|sr($|[^v])|srv($|[^/]))"
"""Matches every mount point that is not below `/srv`. The exporter can only exclude, and has no negative lookahead."""


def load(address: str, *requests: str) -> Program:
    """Return the load generator. Each request is written as `WEIGHT METHOD PATH`."""
    return Program("load", shlex.join(["python3", f"{_FOLDER}/load.py", address, *requests]))


def set_rate(requests_per_second: float | None) -> None:
    """Change the load. None restores the usual three requests per second."""
    if requests_per_second is None:
        (_FOLDER / "rate").unlink(missing_ok=True)
    else:
        (_FOLDER / "rate.new").write_text(str(requests_per_second))
        (_FOLDER / "rate.new").replace(_FOLDER / "rate")


def application(name: str, command: str, port: int) -> Program:
    """Return a program that can be deployed. It finds its version in the environment variable `RELEASE`."""
    file = _release_file(name)
    return Program(
        name,
        f"RELEASE=$(cat {file}) exec {command}",
        ready=f"127.0.0.1:{port}",
        before=f"echo {_FIRST_RELEASE} > {file}",
    )


def deploy(host: Host, service: str, release: str, kind: str = "deploy", replica: str | None = None) -> None:
    """Restart a service, or one replica of it, with another release, and send a PagerDuty change event."""
    _run_release(host, replica or service, release)
    details = {"service": service, "kind": kind, "commit": f"{int(time.time()):x}", "author": "ada"}
    event = {
        "routing_key": "0123456789abcdef0123456789abcdef",
        "payload": {"summary": f"{service} {release} is live", "source": "pipeline", "custom_details": details},
    }
    request = urllib.request.Request(_CHANGE_EVENTS, json.dumps(event).encode(), {"Content-Type": "application/json"})
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=20).close()


def roll_back(host: Host, *programs: str) -> None:
    """Restart the programs with their first release."""
    for name in programs:
        _run_release(host, name, _FIRST_RELEASE)


def add_mistaken_rule(host: Host) -> None:
    """Load the shop's alert rule that fires although nothing is wrong."""
    shutil.copy(_MISTAKEN_RULE, _RULES)
    host.reload_rules()


def remove_mistaken_rule(host: Host) -> None:
    (_RULES / _MISTAKEN_RULE.name).unlink()
    host.reload_rules()


def postgres(database: str, *settings: str) -> Program:
    """Return PostgreSQL with one database, an owner of the same name, and the tables of `/srv/DATABASE/tables.sql`."""
    psql = "psql -Xq -v ON_ERROR_STOP=1 -h 127.0.0.1"
    return Program(
        "postgres",
        "postgres -D /srv/postgres -h 127.0.0.1 -k '' " + " ".join(f"--{setting}" for setting in settings),
        user="postgres",
        ready="127.0.0.1:5432",
        before="install -d -m 700 -o postgres /srv/postgres\n"
        "runuser -u postgres -- initdb -D /srv/postgres -A trust --locale=C.UTF-8 --no-sync",
        after="timeout 60 sh -c 'until pg_isready -q -h 127.0.0.1 -U postgres; do sleep 0.3; done'\n"
        f"{psql} -U postgres -c 'create role {database} login' -c 'create database {database} owner {database}'\n"
        f"{psql} -U {database} -f /srv/{database}/tables.sql",
    )


def postgres_exporter(database: str, options: str = "") -> Program:
    source = f"postgresql://postgres@127.0.0.1:5432/{database}?sslmode=disable"
    return exporter("postgres", 9187, options, f"DATA_SOURCE_NAME='{source}'")


def node_exporter() -> Program:
    """Return a node exporter that reports the shop's own disks, and no path of the real machine."""
    collectors = " ".join(f"--collector.{name}" for name in _NODE_COLLECTORS.split())
    disks = f"--collector.filesystem --collector.filesystem.mount-points-exclude='{_NOT_BELOW_SRV}'"
    return exporter("node", 9100, f"--collector.disable-defaults {collectors} {disks}")


def exporter(kind: str, port: int, options: str = "", environment: str = "") -> Program:
    """Return one of Debian's Prometheus exporters."""
    address = f"127.0.0.1:{port}"
    command = f"{environment} exec prometheus-{kind}-exporter --web.listen-address={address} {options}"
    return Program(f"{kind}-exporter", command, ready=address)


def output_of(*programs: str) -> tuple[str, ...]:
    """Return the files that receive the output of the programs."""
    return tuple(f"/var/log/lab/{name}.log" for name in programs)


def _run_release(host: Host, name: str, release: str) -> None:
    _release_file(name).write_text(release)
    host.restart(name)


def _release_file(name: str) -> Path:
    return _FOLDER / f"{name}.release"
