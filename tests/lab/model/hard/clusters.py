"""Faults of Kubernetes clusters that belong only to the hard set. Their labels are in `cases.toml`."""

import random
from collections.abc import Callable
from pathlib import Path

from tests.lab.eks.cluster import Cluster
from tests.lab.eks.parts import DAY, OLD, REGISTRY, ago, condition, container, name_of, template
from tests.lab.eks.second.parts import named, probe_fails, stateful_set

HISTORY_MINUTES = 75
"""How far back the metrics go. This leaves a healthy baseline before each fault."""


class MeasuredCluster(Cluster):
    """A cluster whose case folder also has metrics."""

    def __init__(self) -> None:
        super().__init__()
        self.rows: list[str] = []

    def metric(self, service: str, name: str, value: Callable[[int], float], noise: float = 0.04) -> None:
        """Add one sample a minute. `value` receives the minutes before the dump, and `noise` is a share of it."""
        draw = random.Random(f"{service}/{name}")
        for minutes in range(HISTORY_MINUTES, -1, -1):
            self.rows.append(f"{ago(minutes)},{service},{name},{value(minutes) * draw.gauss(1, noise):.5g}")

    def step(self, service: str, name: str, before: float, after: float, since: int) -> None:
        """Add a metric that changed its level `since` minutes before the dump."""
        self.metric(service, name, lambda minutes: after if minutes <= since else before)

    def release(self, name: str, old: dict, new: dict, age: float, running: int = 2) -> list[dict]:
        """Add a Deployment whose second revision is completely rolled out, and return its pods."""
        current = self.app(name, new, running, age=age)
        deployment = named(self, "Deployment", name)
        for item in (deployment, named(self, "Service", name)):
            item["metadata"]["creationTimestamp"] = ago(OLD)
        for item in (deployment, current):
            item["metadata"]["annotations"]["deployment.kubernetes.io/revision"] = "2"
        self.replica_set(deployment, old, 0)
        return self.owned(current)

    def write(self, folder: Path) -> None:
        super().write(folder)
        (folder / "metrics.csv").write_text("\n".join(["timestamp,service,metric,value", *sorted(self.rows), ""]))


def leader_stuck_with_lease(c: MeasuredCluster) -> None:
    """The leader of dispatcher is deadlocked but still renews its lease, so the outbox of orders is not sent."""
    database = {"DATABASE_URL": "postgres://orders-db:5432/orders"}
    body = template("orders-db", container("postgres", "postgres:16.4", 0, memory="2Gi"))
    store = c.pod(stateful_set(c, "orders-db", body, 1), body, c.nodes[0], name="orders-db-0")
    c.service("orders-db", {"app": "orders-db"}, 5432)
    c.log(store, "postgres", *(f"{ago(n)} LOG:  checkpoint complete: wrote 212 buffers (1.3%)" for n in (33, 18, 3)))
    c.app("orders", template("orders", container("orders", env=database)))
    c.app("nats", template("nats", container("nats", "nats:2.11.6", 4222)), 1)
    bus = {"NATS_URL": "nats://nats:4222"}
    old, new = (template("shipping", container("shipping", f"{REGISTRY}/shipping:{tag}", env=bus)) for tag in "78")
    for pod in c.release("shipping", old, new, 31):
        handled = [f"{ago(n)} INFO created {40 + n % 7} shipments" for n in range(30, 24, -1)]
        idle = [f"{ago(n)} WARN no message on orders.placed for {25 - n} minutes" for n in (20, 15, 10, 5)]
        c.log(pod, "shipping", f"{ago(30.8)} INFO subscribed to orders.placed", *handled, *idle)
    body = template("dispatcher", container("dispatcher", env=database | bus | {"LEADER_ELECTION": "true"}))
    leader, standby = c.owned(c.app("dispatcher", body))
    spec = {"holderIdentity": name_of(leader), "acquireTime": ago(OLD), "renewTime": ago(0.05)}
    c.add("coordination.k8s.io/v1", "Lease", "dispatcher", spec=spec | {"leaseDurationSeconds": 15})
    published = [f"{ago(n)} INFO published {86 + n % 9} rows of outbox to orders.placed" for n in range(40, 24, -1)]
    resizing = f"{ago(24.7)} INFO resizing the publisher pool from 4 to 6, waiting for running batches"
    renewed = [f"{ago(n)} INFO renewed lease prod/dispatcher" for n in range(24, 0, -2)]
    c.log(leader, "dispatcher", *published, resizing, *renewed)
    waiting = (f"{ago(n)} INFO lease prod/dispatcher is held by {name_of(leader)}" for n in range(40, 0, -5))
    c.log(standby, "dispatcher", *waiting)
    c.step("shipping", "shipments_created_per_minute", 90, 0, 24)
    c.step("shipping", "cpu_cores", 0.08, 0.01, 24)
    c.step("nats", "messages_in_per_minute", 90, 0, 24)
    c.metric("nats", "connections", lambda _: 4, noise=0)
    c.metric("orders", "orders_placed_per_minute", lambda _: 90)
    c.metric("orders", "error_rate", lambda _: 0.001)
    c.metric("orders-db", "cpu_cores", lambda _: 0.3)
    c.metric("orders-db", "lock_waits", lambda _: 0)
    c.metric("orders-db", "outbox_rows", lambda minutes: 6 + 90 * max(0, 25 - minutes), noise=0.002)
    c.step("dispatcher", "rows_published_per_minute", 90, 0, 24)
    c.step("dispatcher", "cpu_cores", 0.06, 0.002, 24)
    c.metric("dispatcher", "jvm_threads_blocked", lambda minutes: 5 if minutes <= 24 else 0, noise=0)
    c.alert("shipping", "shipments_created_per_minute", "shipping has created no shipment for 20 minutes", 4)


def caller_release_drops_cache(c: MeasuredCluster) -> None:
    """A release of recommender turns its cache off. When traffic rises, its queries overload a shared database."""
    check = {"exec": {"command": ["pg_isready", "-t", "1"]}, "periodSeconds": 10, "timeoutSeconds": 1}
    main = container("postgres", "postgres:16.4", 0, "2", "4Gi", readinessProbe=check)
    main["resources"]["limits"]["cpu"] = "2"
    body = template("stock-db", main)
    store = c.pod(stateful_set(c, "stock-db", body, 1), body, c.nodes[0], name="stock-db-0")
    c.service("stock-db", {"app": "stock-db"}, 5432)
    probe_fails(c, store, "postgres", 0.6, 'command timed out: "pg_isready -t 1" timed out after 1s')
    cancelled = "checkout@stock ERROR:  canceling statement due to statement timeout"
    c.log(store, "postgres", *(f"{ago(n / 2)} {cancelled}" for n in range(18, 0, -1)))
    database = {"DATABASE_URL": "postgres://stock-db:5432/stock"}
    old, new = (template("checkout", container("checkout", f"{REGISTRY}/checkout:{v}", env=database)) for v in "56")
    for pod in c.release("checkout", old, new, 6):
        failed = "ERROR POST /checkout 503: reserving stock failed: statement timeout after 2000 ms"
        c.log(pod, "checkout", *(f"{ago(n / 2)} {failed}" for n in range(11, 0, -1)))
    old, new = (
        template("recommender", container("recommender", f"{REGISTRY}/recommender:{tag}", env=database | ttl))
        for tag, ttl in (("3.4.0", {"STOCK_TTL": "300"}), ("3.5.0", {"STOCK_TTL": "0"}))
    )
    for pod in c.release("recommender", old, new, 43, 3):
        c.log(pod, "recommender", f"{ago(42.8)} INFO listening on :8080", f"{ago(42.8)} INFO stock_ttl=0s workers=32")

    def visitors(minutes: int) -> float:
        return 1 + 0.3 * min(1, max(0, 20 - minutes) / 12)

    def queries(minutes: int) -> float:
        return (1150 if minutes <= 42 else 25) * visitors(minutes)

    c.metric("storefront", "requests_per_second", lambda minutes: 160 * visitors(minutes))
    c.metric("checkout", "requests_per_second", lambda minutes: 12 * visitors(minutes))
    c.metric("checkout", "db_queries_per_second", lambda minutes: 48 * visitors(minutes))
    c.step("checkout", "error_rate", 0.002, 0.31, 9)
    c.step("checkout", "latency_p99_ms", 180, 2100, 9)
    c.metric("recommender", "requests_per_second", lambda minutes: 58 * visitors(minutes))
    c.metric("recommender", "db_queries_per_second", queries)
    c.metric("recommender", "error_rate", lambda _: 0.001)
    c.metric("stock-db", "transactions_per_second", lambda minutes: queries(minutes) + 48 * visitors(minutes))
    c.metric("stock-db", "cpu_cores", lambda minutes: min(1.99, 0.2 + queries(minutes) / 810), noise=0.003)
    c.step("stock-db", "cpu_throttled_ratio", 0.01, 0.72, 9)
    c.alert("checkout", "error_rate", "More than 5% of checkouts fail", 4)


def node_clock_behind(c: MeasuredCluster) -> None:
    """One node's clock is 17 minutes slow. AWS refuses the jobs that run there, and they fail before it fills up."""
    slow, behind_minutes, since = c.nodes[2], 17, 28
    body = template("invoicer", container("invoicer", port=0), restartPolicy="Never", serviceAccountName="invoicer")
    c.account("invoicer", "prod-invoicer")
    spec = {"schedule": "*/3 * * * *", "failedJobsHistoryLimit": 10, "successfulJobsHistoryLimit": 10}
    cron = c.add("batch/v1", "CronJob", "invoicer", spec=spec | {"jobTemplate": {"spec": {"template": body}}})
    cron["status"] = {"lastScheduleTime": ago(3), "lastSuccessfulTime": ago(8.5)}
    for age, place in zip(range(36, 0, -3), (2, 0, 2, 2, 1, 2, 2, 0, 2, 1, 2, 2), strict=True):
        node = c.nodes[place]
        has_failed = node is slow and age < since
        pod = _finished_job(c, cron, node, age, has_failed)
        at = age + behind_minutes * has_failed
        refused = "ERROR upload to s3://prod-invoices failed: PutObject: 403 Forbidden"
        outcome = refused if has_failed else "INFO uploaded 31 invoices to s3://prod-invoices"
        c.log(
            pod, "invoicer", f"{ago(at - 0.2)} INFO rendering the invoices that are due", f"{ago(at - 0.4)} {outcome}"
        )
    for node in c.nodes:
        is_slow = node is slow
        c.step(name_of(node), "node_clock_offset_seconds", 0.0004, -60 * behind_minutes if is_slow else 0.0004, since)
        c.metric(name_of(node), "node_load1", lambda _, is_slow=is_slow: 0.4 if is_slow else 1.3)
    c.step("invoicer", "failed_jobs_ratio", 0, 0.66, since - 1)
    c.alert("invoicer", "failed_jobs_ratio", "Most runs of invoicer fail", 6)


def _finished_job(c: Cluster, cron: dict, node: dict, age: int, has_failed: bool) -> dict:
    """Add a run of a CronJob that took half a minute, and return its pod."""
    body, ended = cron["spec"]["jobTemplate"]["spec"]["template"], age - 0.5
    failure = condition("Failed", True, ended, "BackoffLimitExceeded", "Job has reached the specified backoff limit")
    success = {"succeeded": 1, "completionTime": ago(ended), "conditions": [condition("Complete", True, ended)]}
    status = {"startTime": ago(age)} | ({"failed": 1, "conditions": [failure]} if has_failed else success)
    name, spec = f"{name_of(cron)}-{20796 * DAY - age}", {"completions": 1, "backoffLimit": 0, "template": body}
    job = c.add("batch/v1", "Job", name, age=age, owner=cron, spec=spec, status=status)
    pod = c.unready(c.pod(job, body, node, age), ended, name_of(cron))
    state = {"exitCode": int(has_failed), "reason": "Error" if has_failed else "Completed"}
    state |= {"startedAt": ago(age), "finishedAt": ago(ended)}
    pod["status"]["containerStatuses"][0].update(started=False, state={"terminated": state})
    pod["status"]["phase"] = "Failed" if has_failed else "Succeeded"
    return pod


FAULTS = {
    build.__name__.replace("_", "-"): build
    for build in (leader_stuck_with_lease, caller_release_drops_cache, node_clock_behind)
}


def write_cluster(name: str, folder: Path) -> None:
    """Write the case folder of the fault with this name."""
    cluster = MeasuredCluster()
    FAULTS[name](cluster)
    cluster.write(folder)
