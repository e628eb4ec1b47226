"""The shop's usual minute, the CloudWatch metrics that follow from it, and the team's alarms."""

import math
from types import SimpleNamespace

from measures import GIB, Alarm, Metric

__all__ = ["GIB", "Alarm", "Metric", "alarms_of", "metrics_of", "usual_minute"]


def usual_minute(minute, random):
    """Counts are per minute, `failed` is a share, and a time is the median and the 99th percentile in milliseconds."""
    load = (1 + 0.06 * math.sin(minute / 23)) * random.gauss(1, 0.03)

    def about(value, spread=0.05):
        return value * max(0.2, random.gauss(1, spread))

    def times(median, slowest):
        return about(median), about(slowest, 0.12)

    return SimpleNamespace(
        web_requests=2400 * load,
        web_failed=about(0.001, 0.6),
        web_ms=times(45, 380),
        web_cpu=about(31 * load),
        web_memory=about(46, 0.01),
        web_running=4,
        web_healthy=4,
        web_unhealthy=0,
        alb_502=float(random.random() < 0.05),
        alb_503=0,
        alb_504=0,
        reports_cpu=about(12, 0.25),
        reports_memory=about(33, 0.02),
        cart_requests=about(1500 * load, 0.02),
        cart_failed=about(0.0006, 0.8),
        cart_throttled=0,
        cart_ms=times(240, 700),
        cart_concurrency=round(about(14, 0.12)),
        cart_version="2",
        table_writes=0.4,
        table_reads=0.6,
        table_ms=about(4),
        table_throttled=0,
        table_errors=0,
        table_user_errors=0,
        index_capacity=40,
        index_throttled=0,
        index_units=1.0,
        queue_sent=about(180 * load, 0.07),
        queue_deleted=None,
        queue_depth=random.choice((0, 0, 0, 1, 2)),
        queue_age=random.choice((0, 0, 1, 2)),
        queue_in_flight=random.randint(1, 4),
        dead_letters=0,
        fulfilment_calls=None,
        fulfilment_failed=0,
        fulfilment_ms=times(3400, 7200),
        fulfilment_concurrency=round(about(14, 0.12)),
        thumbnail_calls=random.randint(2, 9),
        thumbnail_ms=times(900, 1900),
        db_cpu=about(24 * load),
        db_connections=round(about(74, 0.03)),
        db_free=(38 - minute * 0.0004) * GIB,
        db_read_ms=about(0.6, 0.15),
        db_write_ms=about(1.4, 0.15),
        db_queue=about(0.2, 0.3),
        db_reads=about(60, 0.15),
        db_writes=about(140 * load),
        db_burst=99.0,
        db_memory=about(1.6 * GIB, 0.01),
        cache_cpu=about(6, 0.1),
        cache_memory=about(41, 0.003),
        cache_hits=about(4200 * load, 0.02),
        cache_misses=about(260 * load),
        nat_bytes=about(9e6 * load, 0.1),
        web_desired=4,
        api_failed=0,
        api_rejected=0,
        cache_evictions=0,
    )


def metrics_of(shop):
    found, name = [], shop.name

    def add(namespace, dimensions, **kinds):
        found.extend(
            Metric(namespace, dimensions, metric, kind, of)
            for kind, metrics in kinds.items()
            for metric, of in metrics.items()
        )

    def reached(s):
        return s.web_requests - s.alb_502 - s.alb_503 - s.alb_504

    def invoked(s):
        return s.cart_requests - s.cart_throttled - s.api_failed - s.api_rejected

    balancer = {"LoadBalancer": shop.balancer.partition(":loadbalancer/")[2]}
    group = balancer | {"TargetGroup": shop.target_group.rpartition(":")[2]}
    for dimensions in (balancer, group):
        add(
            "AWS/ApplicationELB",
            dimensions,
            count={"RequestCount": lambda s: s.web_requests - s.alb_503},
            event={
                "HTTPCode_Target_5XX_Count": lambda s: reached(s) * s.web_failed,
                "HTTPCode_Target_4XX_Count": lambda s: reached(s) * (1 - s.web_failed) * 0.012,
                "HTTPCode_Target_2XX_Count": lambda s: reached(s) * (1 - s.web_failed) * 0.988,
            },
            time={"TargetResponseTime": lambda s: (s.web_ms[0] / 1000, s.web_ms[1] / 1000, reached(s))},
        )
    add(
        "AWS/ApplicationELB",
        balancer,
        event={
            "HTTPCode_ELB_5XX_Count": lambda s: s.alb_502 + s.alb_503 + s.alb_504,
            "HTTPCode_ELB_502_Count": lambda s: s.alb_502,
            "HTTPCode_ELB_503_Count": lambda s: s.alb_503,
            "HTTPCode_ELB_504_Count": lambda s: s.alb_504,
        },
    )
    add(
        "AWS/ApplicationELB",
        group,
        level={"HealthyHostCount": lambda s: s.web_healthy, "UnHealthyHostCount": lambda s: s.web_unhealthy},
    )
    web, reports = ({"ClusterName": shop.cluster, "ServiceName": name(each)} for each in ("web", "reports"))
    add("AWS/ECS", web, level={"CPUUtilization": lambda s: s.web_cpu, "MemoryUtilization": lambda s: s.web_memory})
    add(
        "AWS/ECS",
        reports,
        level={"CPUUtilization": lambda s: s.reports_cpu, "MemoryUtilization": lambda s: s.reports_memory},
    )
    add(
        "ECS/ContainerInsights",
        web,
        level={
            "RunningTaskCount": lambda s: s.web_running,
            "DesiredTaskCount": lambda s: s.web_desired,
            "PendingTaskCount": lambda s: max(0, s.web_desired - s.web_running),
        },
    )
    add(
        "ECS/ContainerInsights",
        reports,
        level={"RunningTaskCount": lambda s: 1, "DesiredTaskCount": lambda s: 1, "PendingTaskCount": lambda s: 0},
    )

    def gateway_time(s, extra):
        return (
            s.cart_ms[0] + extra if invoked(s) > s.cart_requests / 2 else extra + 9,
            s.cart_ms[1] + 2 * extra,
            s.cart_requests,
        )

    for dimensions in ({"ApiName": name("api")}, {"ApiName": name("api"), "Stage": "prod"}):
        add(
            "AWS/ApiGateway",
            dimensions,
            count={
                "Count": lambda s: s.cart_requests,
                "5XXError": lambda s: s.api_failed + s.cart_throttled + invoked(s) * s.cart_failed,
                "4XXError": lambda s: s.api_rejected + s.cart_requests * 0.008,
            },
            time={"Latency": lambda s: gateway_time(s, 14), "IntegrationLatency": lambda s: gateway_time(s, 10)},
        )

    def function(dimensions, calls, failed, throttled, ms, concurrency):
        def when_called(of):
            return lambda s: of(s) if calls(s) or throttled(s) else None

        add(
            "AWS/Lambda",
            dimensions,
            count={
                "Invocations": when_called(calls),
                "Errors": when_called(lambda s: calls(s) * failed(s)),
                "Throttles": when_called(throttled),
            },
            time={"Duration": lambda s: (*ms(s), calls(s))},
            level={"ConcurrentExecutions": when_called(concurrency)},
        )

    cart, alias = {"FunctionName": name("cart-api")}, {"Resource": f"{name('cart-api')}:live"}
    for dimensions in (cart, cart | alias, *(cart | alias | {"ExecutedVersion": version} for version in "123")):

        def share(s, dimensions=dimensions):
            return dimensions.get("ExecutedVersion") in (None, s.cart_version)

        function(
            dimensions,
            lambda s, share=share: invoked(s) * share(s),
            lambda s: s.cart_failed,
            lambda s, share=share: s.cart_throttled * share(s),
            lambda s: s.cart_ms,
            lambda s: s.cart_concurrency,
        )
    function(
        {"FunctionName": name("fulfilment")},
        lambda s: s.fulfilment_calls,
        lambda s: s.fulfilment_failed,
        lambda s: 0,
        lambda s: s.fulfilment_ms,
        lambda s: s.fulfilment_concurrency,
    )
    function(
        {"FunctionName": name("thumbnails")},
        lambda s: s.thumbnail_calls,
        lambda s: 0,
        lambda s: 0,
        lambda s: s.thumbnail_ms,
        lambda s: 1,
    )
    add("AWS/Lambda", {}, level={"ConcurrentExecutions": lambda s: s.cart_concurrency + s.fulfilment_concurrency + 1})

    table = {"TableName": name("carts")}
    index = table | {"GlobalSecondaryIndexName": "by-customer"}
    add(
        "AWS/DynamoDB",
        table | {"Operation": "GetItem"},
        time={"SuccessfulRequestLatency": lambda s: (s.table_ms * 0.6, s.table_ms * 3, invoked(s) * s.table_reads)},
        event={"SystemErrors": lambda s: s.table_errors * 0.6},
    )
    add(
        "AWS/DynamoDB",
        table | {"Operation": "PutItem"},
        time={"SuccessfulRequestLatency": lambda s: (s.table_ms, s.table_ms * 4, invoked(s) * s.table_writes)},
        event={"ThrottledRequests": lambda s: s.table_throttled, "SystemErrors": lambda s: s.table_errors * 0.4},
    )
    add(
        "AWS/DynamoDB",
        table,
        count={
            "ConsumedReadCapacityUnits": lambda s: invoked(s) * s.table_reads,
            "ConsumedWriteCapacityUnits": lambda s: invoked(s) * s.table_writes * 2,
        },
        level={"ProvisionedReadCapacityUnits": lambda s: 100, "ProvisionedWriteCapacityUnits": lambda s: 100},
    )
    add(
        "AWS/DynamoDB",
        index,
        count={"ConsumedWriteCapacityUnits": lambda s: invoked(s) * s.table_writes * 2 * s.index_units},
        level={"ProvisionedWriteCapacityUnits": lambda s: s.index_capacity},
        event={
            "WriteThrottleEvents": lambda s: s.index_throttled,
            "WriteProvisionedThroughputThrottleEvents": lambda s: s.index_throttled,
        },
    )
    add("AWS/DynamoDB", {}, event={"UserErrors": lambda s: s.table_user_errors})

    add(
        "AWS/SQS",
        {"QueueName": name("order-events")},
        count={
            "NumberOfMessagesSent": lambda s: s.queue_sent,
            "NumberOfMessagesReceived": lambda s: s.fulfilment_calls,
            "NumberOfMessagesDeleted": lambda s: s.queue_deleted,
        },
        level={
            "ApproximateNumberOfMessagesVisible": lambda s: round(s.queue_depth),
            "ApproximateAgeOfOldestMessage": lambda s: round(s.queue_age),
            "ApproximateNumberOfMessagesNotVisible": lambda s: round(s.queue_in_flight),
        },
    )
    add(
        "AWS/SQS",
        {"QueueName": name("order-events-dlq")},
        count={"NumberOfMessagesSent": lambda s: 0},
        level={"ApproximateNumberOfMessagesVisible": lambda s: round(s.dead_letters)},
    )
    add(
        "AWS/RDS",
        {"DBInstanceIdentifier": name("orders-db")},
        level={
            "CPUUtilization": lambda s: s.db_cpu,
            "DatabaseConnections": lambda s: round(s.db_connections),
            "FreeStorageSpace": lambda s: s.db_free,
            "FreeableMemory": lambda s: s.db_memory,
            "ReadLatency": lambda s: s.db_read_ms / 1000,
            "WriteLatency": lambda s: s.db_write_ms / 1000,
            "DiskQueueDepth": lambda s: s.db_queue,
            "ReadIOPS": lambda s: s.db_reads,
            "WriteIOPS": lambda s: s.db_writes,
            "BurstBalance": lambda s: s.db_burst,
        },
    )
    add(
        "AWS/ElastiCache",
        {"CacheClusterId": name("sessions") + "-001", "CacheNodeId": "0001"},
        count={
            "CacheHits": lambda s: s.cache_hits,
            "CacheMisses": lambda s: s.cache_misses,
            "Evictions": lambda s: s.cache_evictions,
        },
        level={
            "EngineCPUUtilization": lambda s: s.cache_cpu,
            "DatabaseMemoryUsagePercentage": lambda s: s.cache_memory,
            "CurrConnections": lambda s: 4 + 10 * s.web_running,
        },
    )
    add(
        "AWS/NATGateway",
        {"NatGatewayId": shop.nat},
        count={
            "BytesOutToDestination": lambda s: s.nat_bytes,
            "ErrorPortAllocation": lambda s: 0,
            "PacketsDropCount": lambda s: 0,
        },
    )
    return found


def alarms_of(shop):
    def alarm(name, service, severity, metric, owner, *rest, **options):
        owner = shop.name(owner)
        watched = next(
            m
            for m in shop.metrics
            if m.name == metric and any(owner in value.split("/") for value in m.dimensions.values())
        )
        return name, Alarm(shop.name(name), service, severity, watched, *rest, **options)

    return dict(
        [
            alarm("alb-5xx", "alb", "critical", "HTTPCode_ELB_5XX_Count", "alb", "Sum", 25),
            alarm("web-5xx", "web", "critical", "HTTPCode_Target_5XX_Count", "web", "Sum", 50),
            alarm("web-latency", "web", "high", "TargetResponseTime", "web", "p99", 2),
            alarm("web-unhealthy-hosts", "web", "high", "UnHealthyHostCount", "web", "Maximum", 0),
            alarm("web-running-tasks", "web", "high", "RunningTaskCount", "web", "Minimum", 4, below=True),
            alarm("api-5xx", "api", "critical", "5XXError", "api", "Sum", 25),
            alarm("api-latency", "api", "high", "Latency", "api", "p99", 2500, points=1, period=300),
            alarm("cart-api-errors", "cart-api", "high", "Errors", "cart-api", "Sum", 25),
            alarm("cart-api-throttles", "cart-api", "high", "Throttles", "cart-api", "Sum", 0),
            alarm("fulfilment-errors", "fulfilment", "high", "Errors", "fulfilment", "Sum", 5),
            alarm(
                "order-events-age",
                "order-events",
                "high",
                "ApproximateAgeOfOldestMessage",
                "order-events",
                "Maximum",
                240,
                points=2,
            ),
            alarm(
                "order-events-dlq-not-empty",
                "order-events-dlq",
                "high",
                "ApproximateNumberOfMessagesVisible",
                "order-events-dlq",
                "Maximum",
                0,
                points=1,
            ),
            alarm("orders-db-cpu", "orders-db", "high", "CPUUtilization", "orders-db", "Average", 85),
            alarm(
                "orders-db-free-storage",
                "orders-db",
                "high",
                "FreeStorageSpace",
                "orders-db",
                "Minimum",
                2 * GIB,
                below=True,
            ),
        ]
    )
