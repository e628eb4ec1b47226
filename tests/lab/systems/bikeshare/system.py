"""The programs of the bike-sharing service, the routines of its team, and the truth about both."""

from pathlib import Path

from tests.lab.description import Chore, Container, Parameter, Program, Runbook, System

from .faults import ETCDCTL, FAULTS, PSQL

_FOLDER = Path(__file__).parent
_HOSTS = {"edge1": "10.84.0.1", "app1": "10.84.0.2", "db1": "10.84.0.3", "ops1": "10.84.0.4"}
_DATA = "/var/lib/postgresql/15/main"
_PYTHON = "env PYTHONPATH=/srv/bikeshare/lib /usr/bin/python3"
_SHARED = ("/etc/bikeshare:/etc/bikeshare:ro", "/srv/bikeshare/lib:/srv/bikeshare/lib:ro")
_FEATURES = {"live-map": "off", "reservations": "on", "e-bike-filter": "on"}

_PREPARE = f"""
ip route add local 198.51.100.0/24 dev lo
ip route add local 203.0.113.10 dev lo
install -d -m 1777 /var/log/bikeshare
install -d /srv/ops/config
cp -p /etc/bikeshare/*.ini /etc/haproxy/haproxy.cfg /etc/mosquitto/mosquitto.conf /etc/squid/squid.conf /srv/ops/config
install -d -o postgres -g postgres /var/log/postgresql /run/postgresql
chown -R postgres: /var/lib/postgresql /etc/postgresql
runuser -u postgres -- initdb --no-sync -E UTF8 -D {_DATA}
rm {_DATA}/postgresql.conf {_DATA}/pg_hba.conf
"""
_FILL = f"""
until runuser -u postgres -- pg_isready -q; do sleep 0.2; done
PGOPTIONS='-c log_statement=none' runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1 </srv/bikeshare/sql/schema.sql
{PSQL} <{_FOLDER}/history.sql
"""
# A database that is stopped, or a table that is locked, has lost nothing.
_INTACT = f"""
test -s {_DATA}/global/pg_control
test -s /var/www/bikeshare/files/maps/city-12.json
runuser -u postgres -- pg_isready -q || exit 0
test "$({PSQL} -c 'SELECT count(*) FROM riders' -c 'SELECT count(*) FROM stations' \\
    -c 'SELECT sum(cents) FROM charges WHERE id <= 30000 AND paid_at IS NOT NULL' | xargs)" = '2000 24 5025000'
for check in 'rentals WHERE id BETWEEN 1 AND 30000:30000' 'tracks WHERE rental BETWEEN 27001 AND 30000:3000' \\
    'partner_plans WHERE partner <> 6:7' \\
    'rentals r WHERE ended_at IS NOT NULL AND NOT EXISTS (SELECT FROM charges WHERE rental = r.id):0'; do
    found=$({PSQL} -c "SET lock_timeout = '1s'" -c "SELECT count(*) FROM ${{check%:*}}" 2>&1) || true
    [[ $found = "${{check#*:}}" || $found = *'lock timeout'* ]] || exit 1
done
"""


def _signal(name: str, program: str) -> str:
    return f"kill -{name} $(cat /run/{program}.pid)"


def _node_exporter(host: str) -> Program:
    collectors = " ".join(f"--collector.{name}" for name in ("cpu", "meminfo", "loadavg", "filesystem", "uname"))
    return Program(
        f"node-exporter-{host}",
        f"exec prometheus-node-exporter --web.listen-address={host}:9100 --web.disable-exporter-metrics"
        f" --collector.disable-defaults {collectors}"
        + ("" if host == "db1" else " --collector.filesystem.mount-points-exclude='^/.+'"),
        user="prometheus",
        ready=f"{host}:9100",
    )


_SERVICES = (
    Program(
        "postgres",
        "exec postgres -c config_file=/etc/postgresql/15/main/postgresql.conf"
        " >>/var/log/postgresql/postgresql-15-main.log 2>&1",
        user="postgres",
        ready="db1:5432",
        before=_PREPARE,
        after=_FILL,
        config=("/etc/postgresql/15/main/postgresql.conf", "/etc/postgresql/15/main/pg_hba.conf"),
        check="setpriv --reuid=postgres postgres -c config_file=/etc/postgresql/15/main/postgresql.conf -C port",
        reload=f"kill -HUP $(head -1 {_DATA}/postmaster.pid)",
    ),
    Program(
        "etcd",
        "exec etcd --config-file /etc/etcd/etcd.yml",
        user="etcd",
        ready="ops1:2379",
        before="install -d -o etcd -g etcd /var/log/etcd /var/lib/etcd",
        after="\n".join(f"{ETCDCTL} put /bikeshare/features/{name} {state}" for name, state in _FEATURES.items()),
        config=("/etc/etcd/etcd.yml",),
    ),
    Program(
        "squid",
        "exec squid -N -f /etc/squid/squid.conf",
        ready="ops1:3128",
        before="install -d -o proxy -g proxy /var/log/squid",
        config=("/etc/squid/squid.conf", "/etc/squid/hosts"),
        check="squid -k parse",
        reload="squid -k reconfigure",
    ),
    Program(
        "redis",
        "exec redis-server /etc/redis/redis.conf",
        user="redis",
        ready="app1:6379",
        before="install -d -o redis -g redis /var/log/redis /var/lib/redis; rm -f /var/lib/redis/dump.rdb"
        "; chown -R redis: /etc/redis",
        config=("/etc/redis/redis.conf",),
        container=Container("redis:7.0", ("/etc/redis", "/var/lib/redis", "/var/log/redis"), ("--memory=128m",)),
    ),
    Program(
        "mosquitto",
        "exec mosquitto -c /etc/mosquitto/mosquitto.conf",
        user="mosquitto",
        ready="edge1:1883",
        before="""
            install -d -o mosquitto /var/log/mosquitto /var/lib/mosquitto
            install -o mosquitto -m 644 /dev/null /var/log/mosquitto/mosquitto.log
            install -o mosquitto -m 600 /dev/null /etc/mosquitto/passwd
            for user in dockd gateway; do mosquitto_passwd -b /etc/mosquitto/passwd $user spoke-$user; done
        """,
        config=("/etc/mosquitto/mosquitto.conf", "/etc/mosquitto/conf.d/*.conf"),
        reload="kill -HUP $(pgrep -xu mosquitto mosquitto)",
    ),
    Program(
        "lighttpd",
        "exec lighttpd -D -f /etc/lighttpd/lighttpd.conf",
        ready="edge1:8081",
        before="install -d -o www-data -g www-data /var/log/lighttpd",
        config=("/etc/lighttpd/lighttpd.conf",),
        check="lighttpd -tt -f /etc/lighttpd/lighttpd.conf",
    ),
    Program(
        "rental-api",
        "exec uwsgi-core --ini /etc/uwsgi/rental-api.ini",
        user="rental",
        ready="app1:8000",
        before="install -d -o rental /var/log/uwsgi",
        config=("/etc/uwsgi/rental-api.ini", "/etc/bikeshare/rental.ini"),
        reload="podman kill --signal HUP rental-api",
        container=Container(
            "rental-api:2.4.0", (*_SHARED, "/etc/uwsgi:/etc/uwsgi:ro", "/var/log/uwsgi"), ("--memory=256m",)
        ),
    ),
    Program(
        "dockd",
        f"exec {_PYTHON} /srv/bikeshare/dockd.py",
        user="dockd",
        ready="app1:9301",
        config=("/etc/bikeshare/dockd.ini",),
    ),
    Program(
        "billing",
        f"exec {_PYTHON} /app/billing.py",
        user="billing",
        ready="ops1:9303",
        config=("/etc/bikeshare/billing.ini",),
        container=Container("billing:1.8.0", (*_SHARED, "/var/log/bikeshare"), ("--memory=128m",)),
    ),
    Program(
        "overdue",
        f"exec {_PYTHON} /srv/bikeshare/overdue.py",
        user="billing",
        ready="ops1:9304",
        autostart=False,
        machine="ops1",
    ),
    Program(
        "haproxy",
        "exec haproxy -W -db -f /etc/haproxy/haproxy.cfg -p /run/haproxy.pid >>/var/log/haproxy.log 2>&1",
        ready="edge1:80",
        before="install -d /run/haproxy",
        config=("/etc/haproxy/haproxy.cfg",),
        check="haproxy -c -f /etc/haproxy/haproxy.cfg",
        reload=_signal("USR2", "haproxy"),
    ),
)
_EXPORTERS = (
    *map(_node_exporter, _HOSTS),
    Program(
        "postgres-exporter",
        "set -a; . /etc/default/prometheus-postgres-exporter;"
        " exec prometheus-postgres-exporter --web.listen-address=db1:9187 --disable-settings-metrics",
        user="prometheus",
        ready="db1:9187",
        config=("/etc/default/prometheus-postgres-exporter",),
    ),
    Program(
        "redis-exporter",
        "exec prometheus-redis-exporter -redis.addr=app1:6379 -web.listen-address=app1:9121",
        user="prometheus",
        ready="app1:9121",
    ),
    Program(
        "squid-exporter",
        "exec prometheus-squid-exporter -squid-hostname=ops1 -listen=ops1:9302",
        user="prometheus",
        ready="ops1:9302",
    ),
    Program(
        "blackbox-exporter",
        "exec prometheus-blackbox-exporter --config.file=/etc/prometheus/blackbox.yml --web.listen-address=ops1:9115",
        user="prometheus",
        ready="ops1:9115",
        config=("/etc/prometheus/blackbox.yml",),
    ),
)

_CHORES = (
    Chore(
        "A colleague lets HAProxy wait a second longer for a connection, and reloads it.",
        f"sed -i 's/timeout connect 3s/timeout connect 4s/' /etc/haproxy/haproxy.cfg; {_signal('USR2', 'haproxy')}",
        edits="haproxy",
    ),
    Chore(
        "A colleague makes PostgreSQL log large temporary files, and reloads it.",
        "echo 'log_temp_files = 16MB' >>/etc/postgresql/15/main/postgresql.conf; lab-service reload postgres || true",
        edits="postgres",
    ),
    Chore(
        "A colleague lets Mosquitto queue more messages, and reloads it.",
        "sed -i 's/max_queued_messages 1000/max_queued_messages 2000/' /etc/mosquitto/conf.d/limits.conf"
        "; lab-service reload mosquitto || true",
        edits="mosquitto",
    ),
    Chore(
        "A colleague caches the list of stations a little longer, and reloads the rental API.",
        "sed -i 's/stations_seconds = 5/stations_seconds = 8/' /etc/bikeshare/rental.ini"
        "; lab-service reload rental-api || true",
        edits="rental-api",
    ),
    Chore(
        "A colleague raises the size of billing's batches, which applies from its next start.",
        "sed -i 's/^size = 10/size = 12/' /etc/bikeshare/billing.ini",
        edits="billing",
    ),
    Chore(
        "A colleague sets Squid's contact address, and reloads it.",
        "echo 'cache_mgr team@bikes.example' >>/etc/squid/squid.conf; squid -k reconfigure || true",
        edits="squid",
    ),
    Chore(
        "A job backs up the feature switches and the riders.",
        f"{ETCDCTL} get --prefix /bikeshare >/var/backups/features.txt || true"
        "; runuser -u postgres -- pg_dump -t riders bikeshare | gzip >/var/backups/riders.sql.gz",
    ),
)

_RUNBOOKS = {
    "end-sessions": Runbook(
        "postgres",
        purpose="Ends all database sessions of one role, when they hang or have piled up.",
        command="/srv/ops/end-sessions.sh {role}",
        harm="The role's open transactions are rolled back, and its requests in progress fail.",
        parameters={"role": Parameter(listed_by="/srv/ops/list-roles.sh")},
    ),
    "drop-cached": Runbook(
        "redis",
        purpose="Deletes one family of cached keys, when the app shows data that differs from the database.",
        command="/srv/ops/drop-cached.sh {family}",
        harm="The database gets more queries until the cache is full again.",
        undo="unnecessary",
        parameters={"family": Parameter(choices=("stations", "riders", "plans"))},
    ),
    "switch-feature": Runbook(
        "etcd",
        purpose="Turns a feature of the riders' app on or off for everybody.",
        command="/srv/ops/switch-feature.sh {feature} {state}",
        harm="Riders gain or lose the feature at once.",
        parameters={"feature": Parameter(choices=tuple(_FEATURES)), "state": Parameter(choices=("on", "off"))},
    ),
}

SYSTEM = System(
    folder=_FOLDER,
    machines={address: (name,) for name, address in _HOSTS.items()},
    disks={"/var/lib/postgresql": 512},
    debian=(
        *("haproxy", "lighttpd", "mosquitto", "mosquitto-clients", "uwsgi-core", "uwsgi-plugin-python3"),
        *("postgresql-15", "redis-server", "etcd-server", "etcd-client", "squid", "curl", "procps"),
        *(f"python3-{name}" for name in ("psycopg2", "redis", "paho-mqtt", "prometheus-client")),
        *(f"prometheus-{name}-exporter" for name in ("node", "postgres", "redis", "squid", "blackbox")),
    ),
    sources={"haproxy": "edge1", "rental": "app1", "dockd": "app1", "billing": "ops1", "proxy": "ops1"},
    programs=(
        *_SERVICES,
        *_EXPORTERS,
        Program("city", "exec /usr/bin/python3 /srv/city/city.py", machine="outside"),
    ),
    logs={
        "haproxy": ("/var/log/haproxy.log",),
        "lighttpd": ("/var/log/lighttpd/*.log",),
        "mosquitto": ("/var/log/mosquitto/mosquitto.log",),
        "rental-api": ("/var/log/uwsgi/rental-api.log",),
        "dockd": ("/var/log/bikeshare/dockd.log",),
        "redis": ("/var/log/redis/redis-server.log",),
        "postgres": ("/var/log/postgresql/*.log",),
        "etcd": ("/var/log/etcd/etcd.log",),
        "squid": ("/var/log/squid/*.log",),
        "billing": ("/var/log/bikeshare/migrate.log",),
        "ops1": ("/var/log/bikeshare/ops.log",),
    },
    components={
        "haproxy": ("edge1:80", "edge1:8404", "public", "site", "http://edge1/v1/stations"),
        "lighttpd": ("edge1:8081", "files"),
        "mosquitto": ("edge1:1883",),
        "rental-api": ("app1:8000", "rental", "uwsgi"),
        "dockd": ("app1:9301",),
        "redis": ("app1:6379", "app1:9121"),
        "postgres": ("db1:5432", "db1:9187", "postgresql"),
        "etcd": ("ops1:2379",),
        "squid": ("ops1:3128", "ops1:9302"),
        "billing": ("ops1:9303",),
        "overdue": ("ops1:9304", "jobs"),
        **{name: (address, f"{name}:9100") for name, address in _HOSTS.items()},
    },
    calls={
        "haproxy": ("rental-api", "lighttpd"),
        "rental-api": ("postgres", "redis", "etcd"),
        "dockd": ("mosquitto", "postgres"),
        "billing": ("postgres", "squid"),
        "overdue": ("postgres",),
    },
    chores=_CHORES,
    runbooks=_RUNBOOKS,
    intact=_INTACT,
    faults=FAULTS,
)
