"""Faults of the shop's AWS account that belong only to the hard set. Their labels are in `cases.toml`."""

from shop import Shop, fault
from wire import moment, stamp

ACCOUNT = Shop
FAULTS = []


@fault(FAULTS)
def producer_changes_messages(shop):
    """A release of web renames a field of the order events. fulfilment, which did not change, fails on each of them."""
    shop.services["web"].deploy(shop.onset - 70, "1.42.0")
    frame = 'line 27, in ship\n    address = order["shipping_address"]'
    shop.lambda_error("fulfilment", 70, "KeyError", "'shipping_address'", frame)

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.fulfilment_calls = s.queue_sent * min(3, minutes + 1)
            s.fulfilment_failed, s.fulfilment_ms, s.fulfilment_concurrency = 1.0, (35, 80), 2
            s.queue_in_flight, s.queue_age = s.fulfilment_calls, min(175, 55 + 60 * minutes)
            s.dead_letters, s.db_connections = 180 * max(0, minutes - 2), s.db_connections - 12


@fault(FAULTS)
def neighbour_scaled_up(shop):
    """reports was scaled from 1 task to 12. Their pools slowly take the database's connections, and web fails."""
    reports, scaled_minutes = shop.services["reports"], -17
    asked, at = {"cluster": shop.cluster, "service": reports.name}, shop.onset + 60 * scaled_minutes
    shop.record(shop.days_ago(12), "terraform", "ecs", "UpdateService", asked | {"desiredCount": 1})
    shop.record(at, "jonas", "ecs", "UpdateService", asked | {"desiredCount": 12})
    reports.count = reports.deployments[0]["desiredCount"] = 12
    for number in range(11):
        reports.start(at + 5 + number)
    reports.say(at + 60, "has reached a steady state.", "SERVICE_STEADY_STATE")
    for name in ("RunningTaskCount", "DesiredTaskCount"):
        dimensions = {"ClusterName": shop.cluster, "ServiceName": reports.name}
        shop.metrics.remove(shop.metric("ECS/ContainerInsights", name, dimensions))
        shop.add_metric("ECS/ContainerInsights", dimensions, name, "level", lambda s: s.reports_running)
    refused = "remaining connection slots are reserved for roles with the SUPERUSER attribute"
    shop.web_log(70, "error", "request failed", ("DatabaseError", refused))
    shop.database_log(70, f"FATAL:  {refused}")

    @shop.effect
    def _(s, minutes):
        s.reports_running = 12 if minutes > scaled_minutes else 1
        if minutes > scaled_minutes:
            s.db_connections = min(397, 397 + 18 * minutes)
        if minutes >= 0:
            s.web_failed, s.queue_sent = 0.14, s.queue_sent * 0.86


@fault(FAULTS)
def provider_address_cached(shop):
    """The payment provider moved to a new address. web resolves names only when it starts, so it calls the old one."""
    host, old, new, moved_minutes = "api.payments.example", "203.0.113.40", "198.51.100.72", -14
    shop.web_log(70, "error", f"POST https://{host}/charges failed", ("Error", f"connect ETIMEDOUT {old}:443"))
    for address, start, end in ((old, -60, moved_minutes), (new, moved_minutes, None)):
        line = f"WARN fetching the settlements from {host} ({address}:443) took more than a second: 200 OK"
        shop.log("reports", 0.8, lambda at, _, line=line: f"{stamp(at)} {line}", start=start, end=end)
    web = shop.services["web"]
    for task in web.running():
        started = task["startedAt"].timestamp()
        web.write(task, started + 1, f"WARN no resolver is set, so {host} is looked up only at startup")

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.web_failed, s.web_ms, s.queue_sent = 0.075, (s.web_ms[0], 10000 + s.web_ms[1]), 0
            s.db_writes, s.nat_bytes = s.db_writes * 0.4, s.nat_bytes * 0.3


@fault(FAULTS)
def mitigation_left_in_place(shop):
    """While the database failed over and recovered, somebody limited fulfilment to 8 concurrent runs, and forgot it."""
    began, limited, recovered = -24, -18, -16
    shop.database_events += [
        (shop.onset + 60 * began, ["failover"], "Multi-AZ instance failover started."),
        (shop.onset + 60 * began + 70, ["availability"], "DB instance restarted"),
        (shop.onset + 60 * began + 100, ["failover"], "Multi-AZ instance failover completed"),
    ]
    lost = ("DatabaseError", "Connection terminated unexpectedly")
    slow = ("DatabaseError", "canceling statement due to statement timeout")
    shop.web_log(80, "error", "request failed", lost, start=began, end=began + 2)
    shop.web_log(30, "error", "request failed", slow, start=began + 2, end=recovered)
    shop.database_log(30, f"ERROR:  {slow[1]}", start=began + 2, end=recovered)
    closed = "server closed the connection unexpectedly"
    shop.lambda_error("fulfilment", 40, "OperationalError", closed, "line 12, in connect", start=began, end=began + 2)
    _change_mapping(shop, shop.days_ago(14), "terraform", ScalingConfig={"MaximumConcurrency": 50})
    _change_mapping(shop, shop.onset + 60 * limited, "mira", ScalingConfig={"MaximumConcurrency": 8})

    @shop.effect
    def _(s, minutes):
        if began <= minutes < began + 2:
            s.web_failed, s.fulfilment_failed, s.db_connections, s.queue_sent = 0.45, 1.0, 0, s.queue_sent * 0.2
        elif began <= minutes < recovered:
            s.web_failed, s.web_ms = 0.08, (s.web_ms[0] * 6, s.web_ms[1] * 9)
            s.db_cpu, s.db_reads, s.db_read_ms, s.db_queue = 93, s.db_reads * 30, s.db_read_ms * 12, 14
        if minutes >= limited:
            waited = minutes - limited + 1
            s.fulfilment_concurrency = s.queue_in_flight = 8
            s.fulfilment_calls = 8 * 60000 / s.fulfilment_ms[0]
            s.queue_depth, s.queue_age = 39 * waited, 13 * waited


def _change_mapping(shop, at, who, **settings):
    shop.record(at, who, "lambda", "UpdateEventSourceMapping", {"UUID": shop.mapping, **settings})
    shop.fields["UUID", shop.mapping] = {"LastModified": moment(at), **settings}
