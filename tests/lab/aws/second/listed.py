"""Six faults from the list of 30 common causes."""

from truth import fault
from wire import moment

from .infrastructure import ADDRESS_CHECKER, SMS_PROVIDER
from .symptoms import fewer_bookings, texts_fail

FAULTS = []


@fault(
    FAULTS,
    services="label-worker",
    kinds="bad_config, service_down, dependency_failure, authentication_failure, unschedulable",
    reason=(r"secret|linehaul-token", r"delet"),
    cause=2,
)
def token_secret_deleted(account):
    """A secret that label-worker needs at start was deleted 26 minutes earlier. Fargate then retired two tasks, and
    their replacements cannot start.
    """
    worker, secret, at = account.services["label-worker"], account.secrets["label-worker"], account.onset - 1560
    account.change(at, "r.lindqvist", "secretsmanager", "DeleteSecret", SecretId=secret, RecoveryWindowInDays=30)
    account.fields["ARN", secret] = {"DeletedDate": moment(at), "LastChangedDate": moment(at)}
    retired = "ECS is performing maintenance on the underlying infrastructure hosting the task"
    for task in worker.running()[:2]:
        worker.stop(task, account.onset - 5, "ServiceSchedulerInitiated", retired, exitCode=0)
    why = (
        "ResourceInitializationError: unable to pull secrets or registry auth: execution resource retrieval failed: "
        "unable to retrieve secret from asm: service call has been retried 1 time(s): failed to fetch secret "
        f"{secret} from secrets manager: InvalidRequestException: You can't perform this operation on the secret "
        "because it was marked for deletion."
    )
    for start in range(account.onset + 5, int(account.now) - 30, 50):
        worker.stop(worker.start(start, runs=False), start + 20, "TaskFailedToStart", why)
        worker.say(start + 21, f"was unable to place a task. Reason: {why}.")
    worker.say(
        account.onset + 290, "is unable to consistently start tasks successfully.", "SERVICE_TASK_START_IMPAIRED"
    )

    @account.effect
    def _(s, minutes):
        if minutes >= 0:
            s.label_worker.running, s.label_worker.cpu = 2, s.label_worker.cpu * 1.35
            jobs = s.label_jobs
            jobs.received = jobs.deleted = 38
            jobs.in_flight, jobs.depth, jobs.age = 24, 18 * (minutes + 1), jobs.age + 20 * (minutes + 1)


@fault(
    FAULTS,
    services="tracking-svc",
    kinds="bad_deploy, bad_config",
    reason=(
        r"REDIS_ADDR|geo-redis-stg|environment variable",
        r"deploy|releas|revision|task.?definition|roll.?(back|out)",
    ),
    cures="rollback tracking-svc",
    cause=8,
)
def staging_address_released(account):
    """A release of tracking-svc has the staging cache in REDIS_ADDR, and that name does not resolve."""
    snapshots = {"ReplicationGroupId": account.name("geo-redis"), "SnapshotRetentionLimit": 7, "ApplyImmediately": True}
    account.record(account.onset - 210, "atlantis", "elasticache", "ModifyReplicationGroup", snapshots)
    account.fields["ReplicationGroupId", account.name("geo-redis")]["SnapshotRetentionLimit"] = 7
    account.mark_decoys()
    tracking, host = account.services["tracking-svc"], account.redis_host.replace("-prd", "-stg")
    tracking.variables = tracking.variables | {"REDIS_ADDR": f"{host}:6379"}
    tracking.deploy(account.onset - 35, "1.41.0")
    account.tracking_log(90, "ERROR", "load van position", f"dial tcp: lookup {host} on 10.0.0.2:53: no such host")

    @account.effect
    def _(s, minutes):
        if minutes >= 0:
            share = min(1, 0.6 + 0.4 * minutes)
            s.tracking_svc.failed += 0.58 * share
            for name in ("commands", "connections", "cpu"):
                setattr(s.redis, name, getattr(s.redis, name) * (1 - share))


@fault(
    FAULTS,
    services="public-lb, booking-svc",
    kinds="bad_config, routing_misconfiguration",
    reason=(r"idle.?time.?out",),
    cures="restore_setting public-lb, restore_setting booking-svc",
    cause=9,
)
def idle_timeout_cut(account):
    """The idle timeout of public-lb went from 120 to 6 seconds. Bulk bookings take longer than that, and get a 504."""
    group, draining = (
        account.target_groups["booking-svc"],
        {"Key": "deregistration_delay.timeout_seconds", "Value": "60"},
    )
    account.change(
        account.onset - 150,
        "atlantis",
        "elbv2",
        "ModifyTargetGroupAttributes",
        TargetGroupArn=group,
        Attributes=[draining],
    )
    account.mark_decoys()
    account.change(
        account.onset - 12,
        "t.okafor",
        "elbv2",
        "ModifyLoadBalancerAttributes",
        LoadBalancerArn=account.balancers["public-lb"],
        Attributes=[{"Key": "idle_timeout.timeout_seconds", "Value": "6"}],
    )
    account.java_log(
        "booking-svc",
        40,
        "WARN",
        "c.c.booking.web.Errors",
        "POST /shipments/bulk: org.apache.catalina.connector.ClientAbortException: java.io.IOException: Broken pipe",
    )

    @account.effect
    def _(s, minutes):
        if minutes >= 0:
            booking = s.booking_svc
            booking.timed_out, booking.ms = booking.requests * 0.05, (booking.ms[0], min(5900, booking.ms[1] * 0.48))


@fault(
    FAULTS,
    services="invoice-api",
    kinds="out_of_memory, bad_config",
    reason=(
        r"memory",
        r"\b1,?536\b|lower|reduc|decreas|too (low|small|little)|(raise|increase|more|restore).{0,40}memory",
    ),
    cures="restore_setting invoice-api",
    cause=13,
)
def function_memory_trimmed(account):
    """A cost review lowered the memory of invoice-api from 1536 to 512 MB. Most invoices need about 690 MB."""
    account.configure_function(account.onset - 75, "finops-rightsizer", "notifier", Timeout=18)
    account.mark_decoys()
    account.configure_function(account.onset - 15, "finops-rightsizer", "invoice-api", MemorySize=512)
    account.silent.add("invoice-api")
    killed = "Status: error\tError Type: Runtime.OutOfMemory"
    account.report("invoice-api", 50, lambda _: account.random.uniform(2300, 4200), 512, 512, killed)
    account.report("invoice-api", 20, lambda _: account.random.uniform(1900, 3600), 512, 471)

    @account.effect
    def _(s, minutes):
        if minutes >= 0:
            s.invoice_api.failed, s.invoice_api.ms = 0.7, (s.invoice_api.ms[0] * 2.4, s.invoice_api.ms[1] * 1.4)


@fault(
    FAULTS,
    services="booking-svc, core-pg",
    kinds="dependency_failure, node_failure, bad_config, routing_misconfiguration, service_down",
    reason=(r"fail(ed|s|ing)?.?over|(old|former|previous|new) (writer|primary)|(now|became) a (reader|replica)",),
    cures="restart booking-svc, failover core-pg",
    cause=23,
)
def stuck_on_old_writer(account):
    """Aurora failed over. booking-svc caches DNS answers for ever, so it writes to the old writer, which is now a
    reader.
    """
    account.set_writer(2)
    for seconds, name, category, number, message in (
        (-40, "core-pg-prd", "failover", 73, "Started cross AZ failover to DB instance: core-pg-prd-2"),
        (-24, "core-pg-prd-2", "availability", 6, "DB instance restarted"),
        (-12, "core-pg-prd-1", "availability", 6, "DB instance restarted"),
        (-6, "core-pg-prd", "failover", 71, "Completed failover to DB instance: core-pg-prd-2"),
    ):
        account.database_event(account.onset + seconds, name, category, number, message)
    lost = "org.postgresql.util.PSQLException: An I/O error occurred while sending to the backend."
    account.java_log("booking-svc", 60, "ERROR", "c.c.booking.web.Errors", lost, start=-0.65, end=-0.1)
    refused = "ERROR: cannot execute INSERT in a read-only transaction"
    account.java_log("booking-svc", 80, "ERROR", "o.h.engine.jdbc.spi.SqlExceptionHelper", refused)
    account.postgres_log(80, refused.replace(": ", ":  "))
    account.silent |= {"bulk-bookings", "core-pg"}

    @account.effect
    def _(s, minutes):
        if minutes == -1:
            s.booking_svc.failed = 0.4
        if minutes >= 0:
            fewer_bookings(s, 1)
            s.writer, s.booking_svc.failed = 2, 0.31
            s.core_2.connections, s.core_2.writes, s.core_2.cpu = 1, 3, s.core_2.cpu * 0.6


@fault(
    FAULTS,
    services="booking-svc, notifier, egress",
    kinds="network_fault, routing_misconfiguration, bad_config",
    reason=(r"\bNAT\b|NatGateway|\bnat-[0-9a-f]+|\broute", r"delet|black.?hole|no longer exists|gone|missing|remov"),
    cause=27,
)
def nat_gateway_removed(account):
    """A clean-up deleted the NAT gateway of the private subnets. Their default route is a black hole."""
    account.change(account.onset - 30, "r.lindqvist", "ec2", "DeleteNatGateway", NatGatewayId=account.nat)
    account.fields["NatGatewayId", account.nat] = {"DeleteTime": moment(account.onset - 5)}
    account.java_log(
        "booking-svc",
        70,
        "ERROR",
        "c.c.booking.AddressService",
        "org.springframework.web.client.ResourceAccessException: I/O error on POST request for "
        f'"https://{ADDRESS_CHECKER}/v2/verify": Connect timed out',
    )
    account.node_log(
        "notifier",
        70,
        "ERROR",
        'Invoke Error \t{"errorType":"TypeError","errorMessage":"fetch failed","cause":{"errorType":'
        '"ConnectTimeoutError","code":"UND_ERR_CONNECT_TIMEOUT","errorMessage":"Connect Timeout Error (attempted '
        f'address: {SMS_PROVIDER}:443, timeout: 10000ms)"}}}}',
    )
    account.silent |= {"notifier", "bulk-bookings"}
    account.report("notifier", 20, lambda _: account.random.uniform(10010, 10500), 256, 94)

    @account.effect
    def _(s, minutes):
        if minutes >= 0:
            fewer_bookings(s, 0.9)
            texts_fail(s, minutes, 1)
            s.booking_svc.failed, s.notifier.ms, s.nat_bytes = 0.27, (10150, 10500), None
