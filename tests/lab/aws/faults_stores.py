"""Faults of the database, the cache and the table. Causes 19 and 20 are in `faults_open.py`."""

from shop import fault

FAULTS = []


@fault(
    FAULTS,
    cause=21,
    services="orders-db, fulfilment",
    kinds="connection_pool_exhaustion, quota_exhaustion, overload",
    reason=(
        r"max_connections|connection slots|too many (connections|clients)|connections?.{0,60}(limit|used up|exhaust|"
        r"maximum)|(limit|exhaust|out of|maximum|all).{0,40}connections",
    ),
    cures="rate_limit fulfilment",
)
def connections_used_up(shop):
    """An import filled order-events. Over 300 instances of fulfilment each hold a connection, and the database has
    reached max_connections.
    """
    refused = "remaining connection slots are reserved for roles with the SUPERUSER attribute"
    shop.database_log(80, f"FATAL:  {refused}")
    shop.web_log(50, "error", "request failed", ("DatabaseError", refused))
    shop.lambda_error(
        "fulfilment",
        50,
        "OperationalError",
        f'connection to server at "{shop.database_host}" (10.0.11.25), port 5432 failed: FATAL:  {refused}',
        "line 12, in connect",
    )

    @shop.effect
    def _(s, minutes):
        if minutes >= -1:
            s.queue_sent, s.fulfilment_concurrency, s.queue_in_flight = s.queue_sent * 30, 280, 280
            s.db_connections, s.db_cpu, s.db_memory = 340, s.db_cpu * 2.2, s.db_memory * 0.6
        if minutes >= 0:
            s.db_connections, s.fulfilment_concurrency, s.queue_in_flight = 397, 380, 900
            s.web_failed, s.fulfilment_failed = 0.12, 0.12


@fault(
    FAULTS,
    cause=22,
    services="orders-db",
    kinds="quota_exhaustion, overload, volume_failure, slow_instance",
    reason=(r"burst|credit",),
    cures="grow_storage orders-db",
)
def burst_balance_used_up(shop):
    """An export has read from the database's gp2 volume for 50 minutes. Its I/O credits are used up, which leaves it
    300 IOPS.
    """
    shop.web_log(30, "warn", "slow query on orders")

    @shop.effect
    def _(s, minutes):
        if -50 <= minutes < 0:
            s.db_reads, s.db_burst, s.db_queue = s.db_reads + 1900, -minutes * 99 / 50, s.db_queue + 1.2
        if minutes >= 0:
            s.db_burst, s.db_reads, s.db_writes, s.db_queue = 0, 220, 80, s.db_queue + 38
            s.db_read_ms, s.db_write_ms, s.db_connections = (
                s.db_read_ms * 180,
                s.db_write_ms * 90,
                s.db_connections + 45,
            )
            s.web_ms, s.fulfilment_ms = (
                (s.web_ms[0] * 12, s.web_ms[1] * 14),
                (s.fulfilment_ms[0] * 1.6, s.fulfilment_ms[1] * 2),
            )


@fault(
    FAULTS,
    cause=23,
    services="orders-db, web",
    kinds="node_failure, service_down, dependency_failure",
    reason=(r"fail(ed|s)?.?over",),
    cures="restart web",
)
def database_failover(shop):
    """The database was rebooted with a failover. It is available again, but web still waits on its connections to the
    old host.
    """
    shop.record(
        shop.onset - 15,
        "mira",
        "rds",
        "RebootDBInstance",
        {"DBInstanceIdentifier": shop.name("orders-db"), "ForceFailover": True},
    )
    shop.fields["DBInstanceIdentifier", shop.name("orders-db")] = {
        "AvailabilityZone": f"{shop.region}b",
        "SecondaryAvailabilityZone": f"{shop.region}a",
    }
    shop.database_events += [
        (shop.onset - 5, ["failover"], "Multi-AZ instance failover started."),
        (shop.onset + 25, ["availability"], "DB instance restarted"),
        (shop.onset + 55, ["failover"], "The user requested a failover of the DB instance."),
        (shop.onset + 55, ["failover"], "Multi-AZ instance failover completed."),
    ]
    shop.database_log(4, "LOG:  database system is ready to accept connections", start=0.4, end=0.9)
    shop.web_log(80, "error", "request failed", ("Error", "Query read timeout"))

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.web_failed, s.web_ms, s.queue_sent = 0.42, (s.web_ms[0], 10000 + s.web_ms[1]), s.queue_sent * 0.1
            s.db_connections, s.db_cpu, s.db_writes = s.db_connections - 56, s.db_cpu * 0.2, s.db_writes * 0.2
        if minutes == 0:
            s.db_connections, s.fulfilment_failed = 0, 0.6


@fault(
    FAULTS,
    cause=24,
    services="orders-db",
    kinds="lock_contention, slow_queries",
    reason=(r"\block|[a-z]Lock\b.{0,30}relation|\bblock(ed|ing|s)\b.{0,40}(quer|transaction|session)",),
)
def table_locked(shop):
    """A session that someone left open holds a lock on the table orders. Writes wait until they time out."""
    shop.database_log(
        60,
        "LOG:  process 7311 still waiting for RowExclusiveLock on relation 24576 of database 16401 after 1000.084 ms",
    )
    shop.database_log(60, "DETAIL:  Process holding the lock: 6120. Wait queue: 7311, 7318, 7325.")
    shop.database_log(40, "ERROR:  canceling statement due to statement timeout")
    shop.web_log(40, "error", "request failed", ("DatabaseError", "canceling statement due to statement timeout"))

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.web_failed, s.web_ms, s.queue_sent = 0.08, (s.web_ms[0], 15000 + s.web_ms[1]), 0
            s.db_connections, s.db_cpu, s.db_writes = s.db_connections + 48, s.db_cpu * 0.6, s.db_writes * 0.15


@fault(
    FAULTS,
    cause=25,
    services="sessions",
    kinds="cache_failure, out_of_memory, quota_exhaustion",
    reason=(r"memory|\bOOM\b|evict",),
)
def cache_full(shop):
    """Keys without an expiry have filled the cache. It has evicted what it may, and now refuses writes."""
    shop.web_log(
        70, "error", "request failed", ("ReplyError", "OOM command not allowed when used memory > 'maxmemory'.")
    )

    @shop.effect
    def _(s, minutes):
        s.cache_memory = max(s.cache_memory, min(100, 100 + (minutes + 2) * 0.8))
        if minutes >= -2:
            s.cache_evictions, s.cache_misses = 9000 if minutes < 0 else 400, s.cache_misses * 6
        if minutes >= 0:
            s.web_failed, s.cache_hits = 0.18, s.cache_hits * 0.6


@fault(
    FAULTS,
    cause=29,
    services="carts, cart-api",
    kinds="authentication_failure, bad_config, dependency_failure",
    reason=(r"\bKMS|\bkey\b|DisableKey", r"disabl"),
)
def key_disabled(shop):
    """The KMS key of the table carts was disabled. DynamoDB's cached copy of the table key lasted five more minutes."""
    shop.change(shop.onset - 300, "jonas", "kms", "DisableKey", KeyId=shop.kms_key.rpartition("/")[2])
    shop.lambda_error(
        "cart-api",
        80,
        "ClientError",
        "An error occurred (ValidationException) when calling the GetItem operation: KMS key disabled error: "
        f"com.amazonaws.services.kms.model.DisabledException: {shop.kms_key} is disabled.",
        "line 34, in load_cart",
    )

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.cart_failed, s.table_reads, s.table_writes, s.table_user_errors = 1, 0, 0, s.cart_requests


@fault(
    FAULTS,
    cause=30,
    services="carts",
    kinds="dependency_failure, service_down, control_plane_failure",
    reason=(
        r"AWS Health|OPERATIONAL.ISSUE|(AWS|Amazon).{0,60}(outage|incident|issue|reports|problem)|(outage|incident|"
        r"issue|problem).{0,30}(AWS|Amazon)|increased (API )?error rates",
    ),
)
def dynamodb_outage(shop):
    """DynamoDB fails a third of its requests in the region, and AWS Health reports it. Nothing was changed."""
    shop.health_event(
        shop.onset + 200,
        "DYNAMODB",
        "AWS_DYNAMODB_OPERATIONAL_ISSUE",
        "issue",
        "We are investigating increased error rates and latencies for Amazon DynamoDB in the EU-WEST-1 Region.",
        start=shop.onset,
    )
    shop.lambda_error(
        "cart-api",
        80,
        "InternalServerError",
        "An error occurred (InternalServerError) when calling the GetItem operation (reached max retries: 4): "
        "Internal server error",
        "line 34, in load_cart",
    )

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.cart_failed, s.cart_ms, s.cart_concurrency = (
                0.33,
                (s.cart_ms[0] * 2, s.cart_ms[1] + 3000),
                s.cart_concurrency * 3,
            )
            s.table_errors, s.table_ms, s.table_reads, s.table_writes = (
                s.cart_requests * 1.65,
                s.table_ms * 12,
                0.4,
                0.27,
            )
