"""Faults of the ECS service web. Cause 1 is in `faults_open.py`."""

from shop import fault
from wire import moment

FAULTS = []
RETIRED = "ECS is performing maintenance on the underlying infrastructure hosting the task"


@fault(
    FAULTS,
    cause=2,
    services="web",
    kinds="bad_config, authentication_failure, dependency_failure, unschedulable, service_down",
    reason=(
        r"secret|shop/prod/web/database",
        r"delet|ResourceInitializationError|no longer exist|does not exist|missing",
    ),
)
def secret_deleted(shop):
    """The secret of web was deleted ten minutes earlier. Fargate retired two tasks, and their replacements cannot
    start.
    """
    web, deleted = shop.services["web"], shop.onset - 600
    shop.change(deleted, "jonas", "secretsmanager", "DeleteSecret", SecretId=shop.secret, RecoveryWindowInDays=7)
    shop.fields["ARN", shop.secret] = {"DeletedDate": moment(deleted), "LastChangedDate": moment(deleted)}
    denied = (
        f"User: arn:aws:sts::{shop.account}:assumed-role/shop-prod-operations/mira is not authorized to perform: "
        f"secretsmanager:RestoreSecret on resource: {shop.secret} because no identity-based policy allows the "
        "secretsmanager:RestoreSecret action"
    )
    shop.record(
        shop.onset + 150,
        "mira",
        "secretsmanager",
        "RestoreSecret",
        {"SecretId": shop.secret},
        error=("AccessDenied", denied),
    )
    why = (
        "ResourceInitializationError: unable to pull secrets or registry auth: execution resource retrieval failed: "
        "unable to retrieve secret from asm: service call has been retried 1 time(s): failed to fetch secret "
        f"{shop.secret} from secrets manager: InvalidRequestException: You can't perform this operation on the "
        "secret because it was marked for deletion."
    )
    retire_two_tasks(shop)
    for at in attempts(shop):
        web.stop(web.start(at, runs=False), at + 25, "TaskFailedToStart", why)
        web.say(at + 26, f"was unable to place a task. Reason: {why}")
    keep_half_of_the_tasks(shop)


@fault(
    FAULTS,
    cause=3,
    services="web",
    kinds="out_of_memory, bad_deploy, bad_config",
    reason=(r"out.?of.?memory|\bOOM|\b137\b|memory.{0,80}(512|limit|lower|reduc)",),
    cures="rollback web, restore_setting web",
)
def task_out_of_memory(shop):
    """A release of web lowered the memory of its tasks from 2048 to 512 MiB. They are killed soon after they start."""
    web = shop.services["web"]
    web.deploy(shop.onset - 15, "1.41.0", memory=512, pushed=False, completes=False)
    for at in attempts(shop, lasting=45):
        web.stop(
            web.start(at),
            at + 45,
            "EssentialContainerExited",
            "Essential container in task exited",
            exitCode=137,
            reason="OutOfMemoryError: Container killed due to memory usage",
        )
    keep_half_of_the_tasks(shop)

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.web_memory, s.alb_502 = s.web_memory + 27, s.alb_502 + 14


@fault(
    FAULTS,
    cause=4,
    services="web",
    kinds="bad_deploy, service_down",
    reason=(
        r"deploy|release|revision|task definition|1\.42\.0",
        r"exit|crash|Cannot find module|fails? (to|at|on) start",
    ),
    cures="rollback web",
)
def crash_at_start(shop):
    """A release of web lacks a module. Its tasks exit with code 1 as soon as they start."""
    web = shop.services["web"]
    web.deploy(shop.onset - 15, "1.42.0", completes=False)
    for at in attempts(shop):
        task = web.start(at)
        for number, line in enumerate(
            ("Error: Cannot find module './pricing/vat'", "Require stack:", "- /app/dist/server.js", "Node.js v22.11.0")
        ):
            web.write(task, at + 21 + number / 1000, line)
        web.stop(task, at + 23, "EssentialContainerExited", "Essential container in task exited", exitCode=1)
    keep_half_of_the_tasks(shop)


@fault(
    FAULTS,
    cause=5,
    services="web, alb",
    kinds="probe_failure, bad_config, routing_misconfiguration",
    reason=(r"health.?check", r"path|/health\b|404|ResponseCodeMismatch"),
    cures="restore_setting web, restore_setting alb",
)
def health_check_path(shop):
    """The health check of web's target group was changed from /healthz to /health, which returns 404. ECS keeps
    replacing the tasks.
    """
    web, group = shop.services["web"], {"TargetGroupArn": shop.target_group}
    shop.change(shop.days_ago(12), "terraform", "elbv2", "ModifyTargetGroup", **group, HealthCheckPath="/healthz")
    shop.change(shop.onset - 65, "terraform", "elbv2", "ModifyTargetGroup", **group, HealthCheckPath="/health")
    why = "Health checks failed with these codes: [404]"
    shop.target_health = {"State": "unhealthy", "Reason": "Target.ResponseCodeMismatch", "Description": why}
    for at in attempts(shop):
        web.say(at, f"(port 8080) is unhealthy in (target-group {shop.target_group}) due to (reason {why}).")
        web.stop(
            web.running()[0],
            at + 2,
            "ServiceSchedulerInitiated",
            f"Task failed ELB health checks in (target-group {shop.target_group})",
            exitCode=0,
        )
        web.start(at + 4)
    shop.web_log(16, "warn", "GET /health 404", start=-1)

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:  # with no healthy target, the load balancer sends requests to all of them
            s.web_healthy, s.web_unhealthy, s.alb_502 = 0, 4, s.alb_502 + 35


@fault(
    FAULTS,
    cause=6,
    services="web",
    kinds="unschedulable, quota_exhaustion, network_fault",
    reason=(r"subnet", r"address|\bIPs?\b"),
)
def subnets_full(shop):
    """The private subnets have no free addresses. Fargate retired two tasks of web, and cannot start new ones."""
    web = shop.services["web"]
    for subnet in shop.private:
        shop.fields["SubnetId", subnet] = {"AvailableIpAddressCount": 0}
    retire_two_tasks(shop)
    for number, at in enumerate(attempts(shop)):
        why = (
            "Unexpected EC2 error while attempting to Create Network Interface in subnet "
            f"'{shop.private[number % 2]}': InsufficientFreeAddressesInSubnet"
        )
        web.stop(web.start(at, runs=False), at + 5, "TaskFailedToStart", why)
    keep_half_of_the_tasks(shop)


@fault(
    FAULTS,
    cause=7,
    services="web",
    kinds="service_down, bad_config",
    reason=(
        r"scaled (down |in )?to (0|zero)|desired.{0,60}\b(0|zero)\b|\b(0|zero|no) (desired )?tasks.{0,40}desired|"
        r"from 4 to 0",
    ),
    cures="restore_setting web",
)
def scaled_to_zero(shop):
    """Someone who meant to stop the staging service set the desired count of web from 4 to 0."""
    web = shop.services["web"]
    web.count = web.deployments[0]["desiredCount"] = 0
    asked = {"cluster": shop.cluster, "service": web.name, "desiredCount": 0}
    shop.record(shop.onset - 10, "jonas", "ecs", "UpdateService", asked, {"service": web.described()})
    for task in web.running():
        web.stop(
            task,
            shop.onset - 3,
            "ServiceSchedulerInitiated",
            f"Scaling activity initiated by (deployment {task['startedBy']})",
            exitCode=0,
        )
    web.say(shop.onset + 40, "has reached a steady state.", "SERVICE_STEADY_STATE")

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.web_desired = s.web_running = s.web_healthy = s.alb_502 = s.queue_sent = s.cache_hits = s.cache_misses = 0
            s.alb_503, s.web_cpu, s.web_memory = s.web_requests, None, None
            starve_database(s, 1)


@fault(
    FAULTS,
    cause=7,
    services="web",
    kinds="overload, quota_exhaustion",
    reason=(r"scal", r"max(imum|.?capacity)|limit|ceiling"),
    cures="scale_out web",
)
def scaling_at_maximum(shop):
    """A campaign tripled the traffic of web. Auto Scaling cannot add tasks, because its maximum is 4."""
    target = {
        "ServiceNamespace": "ecs",
        "ResourceId": f"service/{shop.cluster}/{shop.name('web')}",
        "ScalableDimension": "ecs:service:DesiredCount",
    }
    shop.change(
        shop.days_ago(19),
        "terraform",
        "application-autoscaling",
        "RegisterScalableTarget",
        **target,
        MinCapacity=2,
        MaxCapacity=4,
    )
    tracking = {
        "TargetValue": 40.0,
        "PredefinedMetricSpecification": {"PredefinedMetricType": "ECSServiceAverageCPUUtilization"},
    }
    shop.client("application-autoscaling").put_scaling_policy(
        **target,
        PolicyName="cpu",
        PolicyType="TargetTrackingScaling",
        TargetTrackingScalingPolicyConfiguration=tracking,
    )
    shop.scaling_activities.append(
        target
        | {
            "ActivityId": shop.identifier(),
            "Description": "Attempting to scale due to alarm triggered",
            "StartTime": moment(shop.onset + 180),
            "StatusCode": "Failed",
            "Cause": (
                f"monitor alarm TargetTracking-{target['ResourceId']}-AlarmHigh-{shop.identifier()} in state ALARM "
                "triggered policy cpu"
            ),
            "NotScaledReasons": [{"Code": "AlreadyAtMaxCapacity", "MaxCapacity": 4}],
        }
    )
    shop.web_log(25, "warn", "event loop was blocked for more than a second")

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.web_requests, s.web_cpu, s.web_ms = s.web_requests * 3.3, 99.5, (s.web_ms[0] * 25, s.web_ms[1] * 16)
            s.db_cpu, s.db_reads, s.cache_hits = s.db_cpu * 1.7, s.db_reads * 2.5, s.cache_hits * 3


@fault(
    FAULTS,
    cause=8,
    services="web",
    kinds="bad_config, bad_deploy",
    reason=(r"DB_HOST|ENOTFOUND|shop-prod-order-db",),
    cures="rollback web, restore_setting web",
)
def wrong_database_host(shop):
    """A release of web has a typing error in DB_HOST, so the name of the database does not resolve."""
    web, host = shop.services["web"], shop.database_host.replace("orders-db", "order-db")
    web.variables = web.variables | {"DB_HOST": host}
    web.deploy(shop.onset - 35, "1.41.0", pushed=False)
    shop.web_log(80, "error", "request failed", ("Error", f"getaddrinfo ENOTFOUND {host}"))

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            lost = min(1, (minutes + 1) / 2)
            s.web_failed, s.queue_sent = 0.42 * lost, s.queue_sent * (1 - 0.9 * lost)
            starve_database(s, lost)


def attempts(shop, lasting=30):
    """The times at which ECS has started a task since the fault began, for tasks that end after `lasting` seconds."""
    return range(shop.onset + 5, int(shop.now) - lasting, 45)


def retire_two_tasks(shop):
    web = shop.services["web"]
    for task in web.running()[:2]:
        web.stop(task, shop.onset - 5, "ServiceSchedulerInitiated", RETIRED, exitCode=0)


def keep_half_of_the_tasks(shop):
    shop.services["web"].say(
        shop.onset + 280, "is unable to consistently start tasks successfully.", "SERVICE_TASK_START_IMPAIRED"
    )

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.web_running = s.web_healthy = 2
            s.web_cpu, s.web_ms = s.web_cpu * 2, (s.web_ms[0] * 1.5, s.web_ms[1] * 2.2)


def starve_database(s, lost):
    """The database loses the share `lost` of what web sends it."""
    left = 1 - 0.8 * lost
    s.db_connections, s.db_cpu, s.db_writes, s.db_reads = (
        s.db_connections - 56 * lost,
        s.db_cpu * left,
        s.db_writes * left,
        s.db_reads * left,
    )
