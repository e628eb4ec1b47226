"""An ordinary day of the carrier: innocent changes, log lines and routine calls."""

from account import HISTORY

from .telemetry import part_of


def make_decoys(account):
    """A release over an hour ago, and two of four small changes within minutes of the fault."""
    account.services["booking-svc"].deploy(account.onset - 60 * account.random.randint(65, 85), "1.41.0")
    for change in account.random.sample((open_vpn, keep_logs, tag_cluster, release_export), 2):
        change(account, account.onset - account.random.randint(60, 540))
    account.mark_decoys()


def open_vpn(account, at):
    rule = {"IpProtocol": "udp", "FromPort": 1194, "ToPort": 1194, "IpRanges": [{"CidrIp": "203.0.113.0/28"}]}
    account.change(
        at, "t.okafor", "ec2", "AuthorizeSecurityGroupIngress", GroupId=account.groups["vpn"], IpPermissions=[rule]
    )


def keep_logs(account, at):
    group = account.log_group("booking-svc")
    account.change(at, "atlantis", "logs", "PutRetentionPolicy", logGroupName=group, retentionInDays=90)


def tag_cluster(account, at):
    cluster, tags = account.arn("rds", "cluster:core-pg-prd"), [{"Key": "CostCenter", "Value": "4410"}]
    account.change(at, "atlantis", "rds", "AddTagsToResource", ResourceName=cluster, Tags=tags)


def release_export(account, at):
    account.release_function(at, "manifest-export")


def make_noise(account):
    def when(short):
        return {"start": -HISTORY, "end": 0 if short in account.silent else None}

    booking, tracking, rating = when("booking-svc"), when("tracking-svc"), when("rating-engine")
    for rate, level, logger, message in (
        (4, "INFO", "c.c.booking.web.AccessLog", "GET /shipments 200"),
        (1, "WARN", "c.c.booking.AddressService", "Postcode does not match the city, asking the customer"),
        (0.8, "ERROR", "c.c.booking.web.Errors", "ObjectOptimisticLockingFailureException: draft was edited twice"),
    ):
        account.java_log("booking-svc", rate, level, logger, message, **booking)
    for ms in (7180, 9420, 12650):
        bulk = f"POST /shipments/bulk finished in {ms} ms"
        account.java_log("booking-svc", 0.5, "INFO", "c.c.booking.web.AccessLog", bulk, **when("bulk-bookings"))
    account.java_log("rating-engine", 3, "INFO", "c.c.rating.QuoteController", "Quoted 3 service levels", **rating)
    account.java_log("rating-engine", 0.5, "WARN", "c.c.rating.Zones", "No zone for postcode, using default", **rating)
    account.tracking_log(4, "INFO", "request served", **tracking)
    account.tracking_log(1.2, "WARN", "unknown tracking number", **tracking)
    account.tracking_log(1, "ERROR", "write response", "context canceled", **tracking)
    account.worker_log(4, "INFO", "job {job} rendered in {seconds}s", **when("label-worker"))
    account.worker_log(0.4, "WARNING", "job {job}: glyph missing in font, substituted", **when("label-worker"))
    account.node_log("scan-ingest", 1, "WARN", "duplicate scan ignored", **when("scan-ingest"))
    account.node_log("notifier", 0.3, "ERROR", "recipient has opted out (code 21610)", **when("notifier"))
    account.postgres_log(0.2, "LOG:  could not receive data from client: Connection reset by peer", **when("core-pg"))
    account.postgres_log(0.1, "ERROR:  could not serialize access due to concurrent update", **when("core-pg"))
    for short, rate, size, used in (
        ("scan-ingest", 4, 512, 104),
        ("notifier", 3, 256, 92),
        ("invoice-api", 3, 1536, 688),
        ("manifest-export", 1, 512, 141),
    ):

        def ms(at, short=short):
            usual = part_of(short)(account.state(at)).ms[0]
            return min(usual, 6000) * account.random.uniform(0.8, 1.2)

        account.report(short, rate, ms, size, used, **when(short))
    account.database_event(account.onset - 5100, "billing-mysql-prd", "backup", 1, "Backing up DB instance")
    account.database_event(account.onset - 4900, "billing-mysql-prd", "backup", 2, "Finished DB Instance backup")
    account.cache_events.append(
        (account.onset - 4200, "Automatic snapshot succeeded", "geo-redis-prd-002", "cache-cluster")
    )
    account.health_event(
        account.onset - 2 * 86400,
        "ELASTICACHE",
        "AWS_ELASTICACHE_UPDATE_AVAILABLE",
        "accountNotification",
        "A service update is available for one or more of your ElastiCache clusters.",
    )
    routine_calls(account)


def routine_calls(account):
    def some_time():
        return account.random.uniform(account.onset - 60 * HISTORY, account.now)

    for _ in range(120):
        short = account.random.choice(list(account.functions))
        stream = {"logGroupName": account.log_group(short), "logStreamName": account.hexadecimal(32)}
        account.record(some_time(), account.name(short), "logs", "CreateLogStream", stream)
    for _ in range(40):
        instance = account.random.choice(account.instances)
        account.record(some_time(), instance, "ssm", "UpdateInstanceInformation", {"InstanceId": instance})
    denied = (
        "AccessDenied",
        f"User: arn:aws:sts::{account.account}:assumed-role/operations-prd/cost-reporter is not authorized to perform: "
        "s3:PutBucketTagging because no identity-based policy allows the s3:PutBucketTagging action",
    )
    for at in range(account.onset - 60 * HISTORY + 400, int(account.now), 900):
        account.record(
            at, "cost-reporter", "s3", "PutBucketTagging", {"BucketName": "courier-labels-prd"}, error=denied
        )
