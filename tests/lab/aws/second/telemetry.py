"""The carrier's usual minute, the CloudWatch metrics that follow from it, and the team's alarms."""

import math
from operator import attrgetter
from types import SimpleNamespace as Part

from measures import GIB, Alarm, Metric


def usual_minute(minute, random):
    """Counts are per minute, `failed` is a share, and `ms` is the median and the 99th percentile."""
    load = (1 + 0.05 * math.sin(minute / 31 + 1)) * random.gauss(1, 0.025)

    def about(value, spread=0.05):
        return value * max(0.2, random.gauss(1, spread))

    def server(requests, median, slowest, cpu, memory):
        return Part(
            requests=about(requests * load, 0.02),
            failed=about(0.0012, 0.7),
            ms=(about(median), about(slowest, 0.08)),
            cpu=about(cpu * load),
            memory=about(memory, 0.01),
            running=4,
            desired=4,
            bad_gateway=float(random.random() < 0.04),
            timed_out=0,
        )

    def function(calls, median, slowest, failed):
        return Part(calls=calls, failed=about(failed, 0.7), ms=(about(median), about(slowest, 0.1)))

    def queue(sent, in_flight, age):
        return Part(
            sent=sent,
            received=sent,
            deleted=sent,
            depth=random.choice((0, 0, 1, 3)),
            in_flight=about(in_flight, 0.1),
            age=about(age, 0.15),
            dead=0,
        )

    def database(cpu, connections, reads, writes):
        return Part(
            up=True,
            cpu=about(cpu * load),
            connections=about(connections, 0.03),
            reads=about(reads * load, 0.1),
            writes=about(writes * load),
            memory=about(1, 0.01),
            disk_ms=about(1.1, 0.12),
        )

    texts = about(140 * load, 0.07)
    return Part(
        booking_svc=server(900, 210, 11000, 37, 63),
        tracking_svc=server(5200, 14, 95, 38, 28),
        rating_engine=server(1300, 60, 310, 52, 55),
        label_worker=server(0, 0, 0, 55, 47),
        scan_ingest=function(about(1100 * load, 0.03), 38, 160, 0.0005),
        notifier=function(texts, 330, 900, 0.002),
        invoice_api=function(about(120 * load, 0.08), 1300, 3400, 0.002),
        manifest_export=function(1, 5200, 5200, 0),
        label_jobs=queue(about(56 * load, 0.07), 35, 48),
        notify_jobs=queue(texts, 1, 1),
        core_1=database(33, 84, 25, 410),
        core_2=database(9, 5, 14, 0),
        writer=1,
        replica_lag=about(17, 0.15),
        billing=database(11, 9, 30, 12),
        billing_free=(121 - minute * 0.0002) * GIB,
        redis=Part(commands=about(9800 * load, 0.02), connections=46, cpu=about(8, 0.1), memory=about(57, 0.003)),
        scans=Part(queries=about(2100 * load, 0.03), ms=about(5), user_errors=0, indexes=("trackingNo", "depotId")),
        nat_bytes=about(3.1e6 * load, 0.1),
    )


def part_of(short):
    return attrgetter(short.replace("-", "_"))


def metrics_of(account):
    found = []

    def add(namespace, dimensions, part, **kinds):
        """`part` selects a part of the state for the functions in `kinds`. There is no data while it is None."""
        found.extend(
            Metric(namespace, dimensions, name, kind, lambda s, of=of: None if part(s) is None else of(part(s)))
            for kind, metrics in kinds.items()
            for name, of in metrics.items()
        )

    for section in (balancers, servers, functions, queues, databases, other_stores):
        section(account, add)
    add(
        "AWS/NATGateway",
        {"NatGatewayId": account.nat},
        attrgetter("nat_bytes"),
        count={"BytesOutToDestination": float, "ErrorPortAllocation": lambda _: 0, "PacketsDropCount": lambda _: 0},
    )
    return found


def mixed(parts, count, scale=1.0):
    """The median, the 99th percentile and the number of the requests of several parts."""
    total = sum(map(count, parts))
    median = sum(each.ms[0] * count(each) for each in parts) / total
    return median * scale, max(each.ms[1] for each in parts) * scale, total


def balancers(account, add):
    def answered(p):
        return p.requests - p.bad_gateway - p.timed_out

    def total(of):
        return lambda parts: sum(map(of, parts))

    for short, behind in (("public-lb", ("booking-svc", "tracking-svc")), ("internal-lb", ("rating-engine",))):
        balancer = {"LoadBalancer": account.balancers[short].partition(":loadbalancer/")[2]}
        groups = {each: balancer | {"TargetGroup": account.target_groups[each].rpartition(":")[2]} for each in behind}
        for dimensions, members in ((balancer, behind), *((groups[each], [each]) for each in behind)):
            own = {
                "HTTPCode_ELB_5XX_Count": total(lambda p: p.bad_gateway + p.timed_out),
                "HTTPCode_ELB_502_Count": total(lambda p: p.bad_gateway),
                "HTTPCode_ELB_504_Count": total(lambda p: p.timed_out),
            }
            add(
                "AWS/ApplicationELB",
                dimensions,
                lambda s, members=members: [part_of(each)(s) for each in members],
                count={"RequestCount": total(lambda p: p.requests)},
                event={
                    "HTTPCode_Target_5XX_Count": total(lambda p: answered(p) * p.failed),
                    "HTTPCode_Target_4XX_Count": total(lambda p: answered(p) * (1 - p.failed) * 0.02),
                    "HTTPCode_Target_2XX_Count": total(lambda p: answered(p) * (1 - p.failed) * 0.98),
                }
                | (own if dimensions is balancer else {}),
                time={"TargetResponseTime": lambda parts: mixed(parts, answered, 0.001)},
            )
        for each, dimensions in groups.items():
            hosts = {"HealthyHostCount": lambda p: p.running, "UnHealthyHostCount": lambda p: 0}
            add("AWS/ApplicationELB", dimensions, part_of(each), level=hosts)


def servers(account, add):
    cpu = {"CPUUtilization": lambda p: min(99.6, p.cpu)}
    for short in account.services:
        dimensions = {"ClusterName": account.cluster, "ServiceName": account.name(short)}
        add("AWS/ECS", dimensions, part_of(short), level=cpu | {"MemoryUtilization": lambda p: p.memory})
        counts = {
            "RunningTaskCount": lambda p: p.running,
            "DesiredTaskCount": lambda p: p.desired,
            "PendingTaskCount": lambda p: p.desired - p.running,
        }
        add("ECS/ContainerInsights", dimensions, part_of(short), level=counts)
    group, rating = {"AutoScalingGroupName": account.name("rating-engine")}, part_of("rating-engine")
    add("AWS/EC2", group, rating, level=cpu | {"StatusCheckFailed": lambda p: 0})
    sizes = {
        "GroupInServiceInstances": lambda p: p.running,
        "GroupTotalInstances": lambda p: p.running,
        "GroupDesiredCapacity": lambda p: p.desired,
        "GroupMaxSize": lambda p: 8,
    }
    add("AWS/AutoScaling", group, rating, level=sizes)


def functions(account, add):
    def concurrency(p):
        return math.ceil(1.6 * p.calls * p.ms[0] / 60000)

    alias = {"Resource": f"{account.name('scan-ingest')}:current"}
    for short, more in (*((each, {}) for each in account.functions), ("scan-ingest", alias)):
        add(
            "AWS/Lambda",
            {"FunctionName": account.name(short)} | more,
            part_of(short),
            count={"Invocations": lambda p: p.calls, "Errors": lambda p: p.calls * p.failed, "Throttles": lambda p: 0},
            time={"Duration": lambda p: (*p.ms, p.calls)},
            level={"ConcurrentExecutions": concurrency},
        )
    add(
        "AWS/Lambda",
        {},
        lambda s: [part_of(each)(s) for each in account.functions],
        level={"ConcurrentExecutions": lambda parts: sum(map(concurrency, parts))},
    )
    api, calls = {"ApiName": account.name("partner-gw")}, attrgetter("calls")
    for dimensions in (api, api | {"Stage": "v1"}):
        add(
            "AWS/ApiGateway",
            dimensions,
            lambda s: (s.scan_ingest, s.invoice_api),
            count={
                "Count": lambda parts: sum(map(calls, parts)),
                "5XXError": lambda parts: sum(each.calls * each.failed for each in parts),
                "4XXError": lambda parts: sum(map(calls, parts)) * 0.011,
            },
            time={
                "Latency": lambda parts: mixed(parts, calls, 1.06),
                "IntegrationLatency": lambda parts: mixed(parts, calls, 1.03),
            },
        )


def queues(account, add):
    for short in ("label-jobs", "notify-jobs"):
        add(
            "AWS/SQS",
            {"QueueName": account.name(short)},
            part_of(short),
            count={
                "NumberOfMessagesSent": lambda p: p.sent,
                "NumberOfMessagesReceived": lambda p: p.received,
                "NumberOfMessagesDeleted": lambda p: p.deleted,
            },
            level={
                "ApproximateNumberOfMessagesVisible": lambda p: round(p.depth),
                "ApproximateNumberOfMessagesNotVisible": lambda p: round(p.in_flight),
                "ApproximateAgeOfOldestMessage": lambda p: round(p.age),
            },
        )
        add(
            "AWS/SQS",
            {"QueueName": account.name(f"{short}-dead")},
            part_of(short),
            count={"NumberOfMessagesSent": lambda p: 0},
            level={"ApproximateNumberOfMessagesVisible": lambda p: round(p.dead)},
        )


def databases(account, add):
    def levels(gib):
        return {
            "CPUUtilization": lambda p: p.cpu,
            "DatabaseConnections": lambda p: round(p.connections),
            "FreeableMemory": lambda p: p.memory * gib * GIB,
            "ReadIOPS": lambda p: p.reads,
            "WriteIOPS": lambda p: p.writes,
            "ReadLatency": lambda p: p.disk_ms / 1500,
            "WriteLatency": lambda p: p.disk_ms / 1000 if p.writes else 0,
        }

    cluster = {"DBClusterIdentifier": account.name("core-pg")}
    lag = {"AuroraReplicaLag": float}
    for number in (1, 2):
        member = {"DBInstanceIdentifier": f"{account.name('core-pg')}-{number}"}
        add("AWS/RDS", member, attrgetter(f"core_{number}"), level=levels(9))
        add("AWS/RDS", member, lambda s, number=number: None if s.writer == number else s.replica_lag, level=lag)
    add("AWS/RDS", cluster | {"Role": "WRITER"}, lambda s: getattr(s, f"core_{s.writer}"), level=levels(9))
    add("AWS/RDS", cluster | {"Role": "READER"}, lambda s: getattr(s, f"core_{3 - s.writer}"), level=levels(9))
    add(
        "AWS/RDS",
        cluster,
        lambda s: Part(**{key: (value + vars(s.core_2)[key]) / 2 for key, value in vars(s.core_1).items()}),
        level=levels(9),
    )
    billing = {"DBInstanceIdentifier": account.name("billing-mysql")}
    add("AWS/RDS", billing, lambda s: s.billing if s.billing.up else None, level=levels(2))
    add("AWS/RDS", billing, lambda s: s.billing_free if s.billing.up else None, level={"FreeStorageSpace": float})


def other_stores(account, add):
    for node, share in (("001", 1), ("002", 0)):
        add(
            "AWS/ElastiCache",
            {"CacheClusterId": f"{account.name('geo-redis')}-{node}", "CacheNodeId": "0001"},
            attrgetter("redis"),
            count={
                "CacheHits": lambda p, share=share: p.commands * 0.93 * share,
                "CacheMisses": lambda p, share=share: p.commands * 0.07 * share,
                "Evictions": lambda p: 0,
            },
            level={
                "EngineCPUUtilization": lambda p, share=share: 0.4 + p.cpu * share,
                "DatabaseMemoryUsagePercentage": lambda p: p.memory,
                "CurrConnections": lambda p, share=share: 5 + p.connections * share,
                "IsMaster": lambda p, share=share: share,
            },
        )
    table = {"TableName": account.name("parcel-scans")}
    writes, reads = attrgetter("scan_ingest.calls"), attrgetter("scans.queries")
    for operation, count in (("PutItem", writes), ("Query", reads)):
        latency = {"SuccessfulRequestLatency": lambda s, count=count: (s.scans.ms, s.scans.ms * 4, count(s))}
        add("AWS/DynamoDB", table | {"Operation": operation}, lambda s: s, time=latency)
    add("AWS/DynamoDB", table, writes, count={"ConsumedWriteCapacityUnits": float})
    for key in ("trackingNo", "depotId"):
        add(
            "AWS/DynamoDB",
            table | {"GlobalSecondaryIndexName": f"{key}-index"},
            lambda s, key=key: s if key in s.scans.indexes else None,
            count={
                "ConsumedWriteCapacityUnits": writes,
                "ConsumedReadCapacityUnits": lambda s, key=key: reads(s) * 1.5 if key == "trackingNo" else 40,
            },
        )
    add("AWS/DynamoDB", {}, attrgetter("scans.user_errors"), event={"UserErrors": float})


def alarms_of(account):
    alarms = {}

    def alarm(service, title, severity, metric, stat, threshold, points=3, **options):
        watched = next(
            each
            for each in account.metrics
            if each.name == metric
            and any(account.short(word) == service for value in each.dimensions.values() for word in value.split("/"))
        )
        name = f"PRD-{service}-{title}"
        alarms[f"{service}-{title}"] = Alarm(name, service, severity, watched, stat, threshold, points, **options)

    for short in ("public-lb", "internal-lb"):
        alarm(short, "Elb5xx", "critical", "HTTPCode_ELB_5XX_Count", "Sum", 15)
    for short, errors, slow in (("booking-svc", 20, 20), ("tracking-svc", 60, 1), ("rating-engine", 20, 1.5)):
        alarm(short, "Target5xx", "critical", "HTTPCode_Target_5XX_Count", "Sum", errors)
        alarm(short, "SlowResponses", "high", "TargetResponseTime", "p99", slow)
        alarm(short, "TooFewHosts", "high", "HealthyHostCount", "Minimum", 4, below=True)
    alarm("rating-engine", "HighCpu", "high", "CPUUtilization", "Average", 85, 5)
    alarm("label-worker", "TooFewTasks", "high", "RunningTaskCount", "Minimum", 4, 5, below=True)
    alarm("partner-gw", "5xx", "critical", "5XXError", "Sum", 20)
    for short in ("scan-ingest", "notifier", "invoice-api"):
        alarm(short, "Errors", "high", "Errors", "Sum", 10)
        alarm(short, "Throttles", "high", "Throttles", "Sum", 0)
    alarm("manifest-export", "Errors", "high", "Errors", "Sum", 0)
    alarm("manifest-export", "LongRun", "high", "Duration", "Maximum", 15000, 1, period=600)
    for short in ("label-jobs", "notify-jobs"):
        alarm(short, "OldMessages", "high", "ApproximateAgeOfOldestMessage", "Maximum", 180, 2)
        alarm(f"{short}-dead", "NotEmpty", "high", "ApproximateNumberOfMessagesVisible", "Maximum", 0, 1)
    alarm("core-pg", "HighCpu", "high", "CPUUtilization", "Average", 80, 5)
    alarm("billing-mysql", "LowStorage", "high", "FreeStorageSpace", "Minimum", 20 * GIB, below=True)
    alarm("geo-redis", "HighMemory", "high", "DatabaseMemoryUsagePercentage", "Maximum", 85)
    return alarms
