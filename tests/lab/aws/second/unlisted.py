"""Six faults that are not in the list of 30 common causes."""

from truth import fault
from wire import stamp

from .infrastructure import SMS_PROVIDER
from .symptoms import fewer_bookings, texts_fail

FAULTS = []


@fault(
    FAULTS,
    services="label-jobs, label-jobs-dead, label-worker",
    kinds="bad_config, queue_backlog",
    reason=(r"visibility.?time.?out",),
    cures="restore_setting label-jobs, restore_setting label-worker",
)
def visibility_shorter_than_job(account):
    """The visibility timeout of label-jobs went from 300 to 10 seconds, and a job takes about 40. Jobs are done several
    times, and good messages end in the dead-letter queue.
    """
    account.services["label-worker"].deploy(account.onset - 780, "1.40.3")
    account.mark_decoys()
    at, url = account.onset - 20, account.queue_urls["label-jobs"]
    account.change(at, "atlantis", "sqs", "SetQueueAttributes", QueueUrl=url, Attributes={"VisibilityTimeout": "10"})
    account.queue_changes["label-jobs"] = {"LastModifiedTimestamp": str(at)}
    account.worker_log(30, "WARNING", "job {job}: label already exists, overwriting (receive count 2)", start=0.5)
    account.worker_log(18, "WARNING", "job {job}: label already exists, overwriting (receive count 3)", start=0.7)

    @account.effect
    def _(s, minutes):
        if minutes >= 0:
            jobs = s.label_jobs
            jobs.received, jobs.deleted, jobs.in_flight = 76, 52, 13
            jobs.depth, jobs.age, jobs.dead = 24 * (minutes + 1), jobs.age + 26 * (minutes + 1), 9 * minutes
            s.label_worker.cpu *= 1.4


@fault(
    FAULTS,
    services="rating-engine",
    kinds="bad_config, unschedulable, image_pull_failure, node_failure, service_down",
    reason=(r"\bAMI\b|\bami-[0-9a-f]+|image", r"deregist|not exist|no longer|missing|delet|not found|not available"),
)
def machine_image_deregistered(account):
    """A clean-up job deregistered the image in the launch template of rating-engine. Two instances were then taken out
    of service, the group cannot replace them, and the other two are overloaded.
    """
    name, scaling = account.name("rating-engine"), account.client("autoscaling")
    lost, account.instances = account.instances[:2], account.instances[2:]
    for instance in lost:
        scaling.terminate_instance_in_auto_scaling_group(InstanceId=instance, ShouldDecrementDesiredCapacity=True)
        account.activity(
            account.onset - 20,
            f"Terminating EC2 instance: {instance}",
            "an instance was taken out of service in response to an EC2 health check indicating it has been terminated "
            "or stopped.",
        )
    account.client("elbv2").deregister_targets(
        TargetGroupArn=account.target_groups["rating-engine"], Targets=[{"Id": instance} for instance in lost]
    )
    account.fields["AutoScalingGroupName", name] = {"DesiredCapacity": 4}
    account.change(account.onset - 2900, "ami-janitor", "ec2", "DeregisterImage", ImageId=account.image)
    why = f"The image id '[{account.image}]' does not exist. Launching EC2 instance failed."
    for at in range(account.onset, int(account.now), 65):
        failed = account.activity(
            at,
            f"Launching a new EC2 instance.  Status Reason: {why}",
            "an instance was started in response to a difference between desired and actual capacity, increasing the "
            "capacity from 2 to 4.",
            why,
        )
        detail = {key: failed[key] for key in ("ActivityId", "AutoScalingGroupName", "Cause", "StatusCode")}
        detail |= {"StatusMessage": why, "StartTime": stamp(at), "EndTime": stamp(at), "EC2InstanceId": ""}
        account.emit(at, "aws.autoscaling", "EC2 Instance Launch Unsuccessful", account.scaling_group, detail)
    busy = "java.util.concurrent.RejectedExecutionException: the quote executor's queue is full"
    account.java_log("rating-engine", 40, "ERROR", "c.c.rating.QuoteController", busy, start=1)
    unavailable = "HttpServerErrorException$ServiceUnavailable: 503 Service Unavailable from POST /quotes"
    account.java_log("booking-svc", 40, "ERROR", "c.c.booking.RatingClient", unavailable, start=1)

    @account.effect
    def _(s, minutes):
        if minutes >= 0:
            rating = s.rating_engine
            rating.running, rating.cpu, rating.ms = 2, rating.cpu * 2, (rating.ms[0] * 14, rating.ms[1] * 11)
            s.booking_svc.ms = (s.booking_svc.ms[0] + rating.ms[0], s.booking_svc.ms[1] + rating.ms[1])
        if minutes >= 1:
            s.rating_engine.failed, s.booking_svc.failed = 0.06, 0.07
            fewer_bookings(s, 0.1)


@fault(
    FAULTS,
    services="billing-mysql",
    kinds="service_down, bad_config, dependency_failure",
    reason=(r"\bstopp(ed|ing)\b|StopDBInstance|start-db-instance",),
)
def database_stopped_by_schedule(account):
    """billing-mysql got the tag of the office-hours schedule by mistake, and the scheduler stopped it."""
    account.release_function(account.onset - 400, "invoice-api")
    account.mark_decoys()
    name, tags = account.name("billing-mysql"), [{"Key": "Schedule", "Value": "office-hours"}]
    arn = account.arn("rds", f"db:{name}")
    account.change(account.onset - 260, "t.okafor", "rds", "AddTagsToResource", ResourceName=arn, Tags=tags)
    account.tagged[arn] |= {"Schedule": "office-hours"}
    account.change(account.onset - 25, "instance-scheduler", "rds", "StopDBInstance", DBInstanceIdentifier=name)
    account.trail[-1][1]["responseElements"] = {"dBInstanceIdentifier": name, "dBInstanceStatus": "stopping"}
    account.database_event(account.onset + 200, name, "notification", 87, "DB instance stopped")
    account.lambda_error(
        "invoice-api",
        70,
        "OperationalError",
        f"(2003, \"Can't connect to MySQL server on '{account.billing_host}' (timed out)\")",
        "line 23, in connect",
    )
    account.silent.add("invoice-api")
    account.report("invoice-api", 20, lambda _: account.random.uniform(5005, 5090), 1536, 212)

    @account.effect
    def _(s, minutes):
        if minutes >= 0:
            s.billing.up, s.invoice_api.failed, s.invoice_api.ms = False, 1, (5030, 5110)


@fault(
    FAULTS,
    services="core-pg, booking-svc",
    kinds="bad_config",
    reason=(r"statement_timeout|parameter.?group|(parameter|setting).{0,60}statement.timeout",),
)
def statement_timeout_in_wrong_unit(account):
    """Someone set statement_timeout of core-pg to 30, meaning seconds. The unit is milliseconds, so ordinary queries
    are cancelled.
    """
    account.change(
        account.onset - 170,
        "atlantis",
        "ec2",
        "AuthorizeSecurityGroupIngress",
        **account.rule("vpn", "core-pg", 5432),
    )
    account.mark_decoys()
    account.set_parameter(account.onset - 35, "m.haddad", "statement_timeout", "30")
    cancelled = "ERROR: canceling statement due to statement timeout"
    account.java_log("booking-svc", 80, "ERROR", "o.h.engine.jdbc.spi.SqlExceptionHelper", cancelled)
    account.postgres_log(80, cancelled.replace(": ", ":  "))
    account.lambda_error(
        "manifest-export", 1, "QueryCanceled", "canceling statement due to statement timeout", "line 41, in main"
    )
    account.silent.add("bulk-bookings")

    @account.effect
    def _(s, minutes):
        if minutes >= 0:
            fewer_bookings(s, 0.3)
            s.booking_svc.failed, s.booking_svc.ms = 0.22, (s.booking_svc.ms[0] * 0.9, s.booking_svc.ms[1] * 0.2)
            s.manifest_export.failed, s.manifest_export.ms = 1, (190, 190)


@fault(
    FAULTS,
    services="parcel-scans, tracking-svc",
    kinds="bad_config, dependency_failure",
    reason=(r"trackingNo-index|secondary.?index|\bGSI\b", r"delet|remov|dropp|no longer|missing|not exist|re-?create"),
)
def index_in_use_deleted(account):
    """An infrastructure change deleted the index trackingNo-index of parcel-scans, which tracking-svc queries."""
    account.services["tracking-svc"].deploy(account.onset - 660, "1.40.3")
    account.mark_decoys()
    account.change(
        account.onset - 15,
        "atlantis",
        "dynamodb",
        "UpdateTable",
        TableName=account.name("parcel-scans"),
        GlobalSecondaryIndexUpdates=[{"Delete": {"IndexName": "trackingNo-index"}}],
    )
    account.tracking_log(
        90,
        "ERROR",
        "load scan history",
        "operation error DynamoDB: Query, https response error StatusCode: 400, api error ValidationException: The "
        "table does not have the specified index: trackingNo-index",
    )

    @account.effect
    def _(s, minutes):
        if minutes >= 0:
            s.tracking_svc.failed, s.scans.user_errors = s.scans.queries / s.tracking_svc.requests, s.scans.queries
            s.scans.queries, s.scans.indexes = 25, ("depotId",)


@fault(
    FAULTS,
    services=("notifier", SMS_PROVIDER, "textrelay"),
    kinds="dependency_failure, service_down",
    reason=(r"textrelay|SMS provider", r"external|outside|third.party|provider|upstream|vendor|dependency"),
)
def sms_provider_outage(account):
    """The SMS provider answers most calls with 503. Nothing in the account caused it, although the timeout of notifier
    was raised shortly before.
    """
    account.configure_function(account.onset - 330, "atlantis", "notifier", Timeout=25)
    account.mark_decoys()
    account.node_log(
        "notifier",
        80,
        "ERROR",
        'Invoke Error \t{"errorType":"HTTPError","errorMessage":"Request failed with status code 503 Service '
        f'Unavailable: POST https://{SMS_PROVIDER}/v1/messages","body":"We are experiencing a service disruption."}}',
    )

    @account.effect
    def _(s, minutes):
        if minutes >= 0:
            texts_fail(s, minutes, 0.88)
            s.notifier.ms, s.nat_bytes = (s.notifier.ms[0] * 3, s.notifier.ms[1] * 4), s.nat_bytes * 1.1
