"""The faults and false alarms of the ticket shop."""

import signal

from tests.lab.description import Fault, Step
from tests.lab.host import Host

PSQL = "psql -qX -v ON_ERROR_STOP=1 -U postgres"


def _edit(path: str, old: str, new: str, then: Step) -> dict[str, Step]:
    """Return the `on` and `off` steps of a change to a configuration file, which `then` applies."""

    def change(before: str, after: str) -> Step:
        def step(host: Host) -> None:
            host.edit(path, before, after)
            host.do(then)

        return step

    return {"on": change(old, new), "off": change(new, old)}


def _sql(statement: str) -> str:
    return f'{PSQL} -d pretix -c "{statement}"'


def _memory_limit(size: str) -> Step:
    command = f"/usr/lib/rabbitmq/bin/rabbitmqctl set_vm_memory_high_watermark absolute {size}"
    return lambda host: host.run(command, user="rabbitmq")


def _delete_clicks(host: Host) -> None:
    host.stop("clicks")
    host.run("redis-cli -h queue1 del analytics:clicks")


# fmt: off
FAULTS = {
    "orders-table-locked": Fault(
        what="A manual schema change keeps its transaction open and locks the orders table, until all requests wait.",
        components=("postgres",),
        words=((" lock", "exclusivelock", "sharelock", "pg_locks", "idle in transaction", "open transaction",
                "long transaction", "long-running transaction", "uncommitted", "blocking transaction",
                "blocking query", "max_tx_duration", "alter table"),),
        on=lambda host: host.start("backfill"),
        off=lambda host: host.stop("backfill"),
        cures=("restart",),
        harmful=("scale_out",),
        distant=True,
    ),
    "broker-memory-alarm": Fault(
        what="A mistyped memory limit raises the memory alarm of RabbitMQ, which then blocks everyone who publishes.",
        components=("rabbitmq",),
        words=(("memory", "watermark"),),
        on=_memory_limit("51MB"),
        off=_memory_limit("512MB"),
        cures=("rollback", "raise_memory", "restart"),
    ),
    "redis-memory-full": Fault(
        what="A job appends to a list that nobody reads, until Redis reaches its memory limit and refuses writes.",
        components=("redis",),
        words=(("memory", "oom "),),
        on=lambda host: host.start("clicks"),
        off=_delete_clicks,
        cures=("raise_memory", "free_storage"),
    ),
    "worker-killed": Fault(
        what="The Celery worker is killed and nothing restarts it, so carts and email wait in the queues.",
        components=("pretix-worker",),
        words=(("killed", "crash", "died", "dead", "is down", "went down", "not running", "no longer running",
                "stopped", "exited", "is gone", "went silent", "disconnected", "terminated"),),
        on=lambda host: host.stop("pretix-worker", signal.SIGKILL),
        off=lambda host: host.start("pretix-worker"),
        cures=("restart", "scale_out"),
        distant=True,
    ),
    "smtp-password-rotated": Fault(
        what="The shop's password is changed on the mail relay only, so every order confirmation fails to be sent.",
        components=("haraka", "pretix-worker"),
        words=(("password", "authenticat", "credential", "535", "auth fail", "log in", "login"),),
        **_edit(
            "/etc/haraka/config/auth_flat_file.ini", "lab-mail", "lab-rotated",
            then=lambda host: host.restart("haraka"),
        ),
        cures=("rollback", "restore_file"),
        harmful=("revoke_credentials",),
        distant=True,
    ),
    "column-renamed": Fault(
        what="A migration renames a column before the code that needs it is released, so queries for products fail.",
        components=("postgres", "pretix"),
        words=(("column", "schema", "migration"),),
        on=_sql("alter table pretixbase_item rename picture to image"),
        off=_sql("alter table pretixbase_item rename image to picture"),
        cures=("rollback",),
    ),
    "database-connections-leaked": Fault(
        what="A reporting job never closes its connections, until PostgreSQL refuses new ones.",
        components=("postgres",),
        words=(("connection slots", "too many clients", "too many connections", "max_connections", "connection limit",
                "out of connections", "idle connections", "connection leak", "leak", "connections are used",
                "connections are in use", "connections are exhausted", "no free connection", "numbackends",
                "limit of connections"),),
        on=lambda host: host.start("reports"),
        off=lambda host: host.stop("reports"),
        cures=("raise_pool", "restart"),
        harmful=("scale_out",),
    ),
    "mail-relay-frozen": Fault(
        what="The mail relay hangs, so both worker processes wait for it and the tasks for carts pile up behind them.",
        components=("haraka",),
        words=(("hung", "hangs", "hanging", "frozen", "freeze", "stopped", "unresponsive", "not respond", "not answer",
                "no longer answer", "is down", "unreachable", "stuck", "suspended", "timed out", "time out",
                "times out", "timeout", "went silent"),),
        on=lambda host: host.signal("haraka", signal.SIGSTOP),
        off=lambda host: host.signal("haraka", signal.SIGCONT),
        cures=("restart",),
        distant=True,
    ),
    "database-link-slow": Fault(
        what="The network link to the database machine loses most of its bandwidth, so every query takes much longer.",
        components=("postgres", "db1"),
        words=(("network", "bandwidth", "link", "round trip", "round-trip", "packet", "throttl", "slow transfer"),),
        on="""
            tc qdisc add dev lo root handle 1: htb
            tc class add dev lo parent 1: classid 1:1 htb rate 120kbit
            for port in 5432 9100; do
                for end in src:sport dst:dport; do
                    tc filter add dev lo parent 1: protocol ip u32 \\
                        match ip ${end%:*} 10.40.0.14/32 match ip ${end#*:} $port 0xffff flowid 1:1
                done
            done
        """,
        off="tc qdisc del dev lo root",
        cures=("failover", "cordon"),
        distant=True,
    ),
    "database-read-only": Fault(
        what="A setting meant for a replica makes PostgreSQL read-only, so pages load but carts and orders fail.",
        components=("postgres",),
        words=(("read-only", "read only", "readonly", "read_only"),),
        **_edit(
            "/etc/postgresql/shop/postgresql.conf", "transaction_read_only = off", "transaction_read_only = on",
            then=_sql("select pg_reload_conf()"),
        ),
        cures=("rollback", "failover", "restore_file"),
        distant=True,
    ),
    "redis-exporter-stopped": Fault(
        what="The exporter of Redis stops, while Redis and the shop work as before.",
        components=(),
        words=(("exporter", "monitoring", "scrape", "false alarm", "users are not affected", "no user impact"),),
        on=lambda host: host.stop("redis-exporter"),
        off=lambda host: host.start("redis-exporter"),
    ),
    "probe-of-retired-page": Fault(
        what="A probe is added for the page of an event that no longer exists, while the shop works as before.",
        components=(),
        words=(("404", "not found", "new probe", "new target", "never succeeded", "never worked", "monitoring",
                "false alarm", "users are not affected", "no user impact"),),
        **_edit(
            "/etc/prometheus/prometheus.yml", '/hall/festival/"]',
            '/hall/festival/", "http://tickets.example.test/hall/winter-gala/"]',
            then=lambda host: host.reload_rules(),
        ),
    ),
}
# fmt: on
