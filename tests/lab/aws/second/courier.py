"""The production account of a parcel carrier. Its names end with the environment, as in `booking-svc-prd`.

public-lb -> booking-svc (ECS, Java) -> core-pg (Aurora), label-jobs (SQS), an address checker behind NAT
booking-svc -> internal-lb -> rating-engine (EC2 Auto Scaling); label-jobs -> label-worker (ECS, Python)
public-lb -> tracking-svc (ECS, Go) -> geo-redis (ElastiCache), parcel-scans (DynamoDB)
partner-gw (API Gateway) -> scan-ingest (Lambda) -> parcel-scans, notify-jobs (SQS) -> notifier (Lambda) -> SMS provider
partner-gw -> invoice-api (Lambda) -> billing-mysql (RDS); a schedule -> manifest-export (Lambda) -> core-pg
"""

import json
import re

from account import Account
from wire import moment, stamp

from . import background, infrastructure, telemetry

CONTAINERS = {"booking-svc": 12, "tracking-svc": 12, "label-worker": 8}
FUNCTIONS = ("scan-ingest", "notifier", "invoice-api", "manifest-export")


class Courier(Account):
    """The carrier's account.

    Attributes:
        parameters: The parameters that the team has set in the Aurora cluster's group.
        silent: The services that write none of their usual log lines once the fault has begun.
    """

    application, cluster, database, team = "courier", "logistics-prd", "billing-mysql", "delivery-platform"
    region, environment = "us-east-2", "production"
    owners = {
        "public-lb": "booking-svc",
        "core-pg": "booking-svc",
        "internal-lb": "rating-engine",
        "geo-redis": "tracking-svc",
        "parcel-scans": "scan-ingest",
        "partner-gw": "scan-ingest",
        "label-jobs": "label-worker",
        "label-jobs-dead": "label-worker",
        "notify-jobs": "notifier",
        "notify-jobs-dead": "notifier",
        "billing-mysql": "invoice-api",
    }
    names = {
        "partner-gw-prd": "partner-gw",
        "parcel-scans-prd": "parcel-scans",
        "core-pg-prd-1": "core-pg",
        "core-pg-prd-2": "core-pg",
    }
    topology = (
        "public-lb -> booking-svc -> core-pg, label-jobs, internal-lb",
        "internal-lb -> rating-engine",
        "public-lb -> tracking-svc -> geo-redis, parcel-scans",
        "label-worker -> label-jobs, label-jobs-dead",
        "partner-gw -> scan-ingest -> parcel-scans, notify-jobs",
        "notifier -> notify-jobs, notify-jobs-dead",
        "partner-gw -> invoice-api -> billing-mysql",
        "manifest-export -> core-pg",
    )
    kinds = {
        short: kind
        for kind, members in {
            "edge": ("public-lb", "internal-lb", "partner-gw"),
            "api": ("booking-svc", "tracking-svc", "rating-engine", "scan-ingest", "invoice-api"),
            "worker": ("label-worker", "notifier", "manifest-export"),
            "database": ("core-pg", "billing-mysql", "parcel-scans"),
            "cache": ("geo-redis",),
            "queue": ("label-jobs", "label-jobs-dead", "notify-jobs", "notify-jobs-dead"),
        }.items()
        for short in members
    }

    @property
    def resources(self):
        return (
            *(
                (short, "ecs_service", f'cluster = "{self.cluster}"\nname = "{short}-prd"\nmax_count = {most}')
                for short, most in CONTAINERS.items()
            ),
            *(
                (short, "lambda_function", f'name = "{short}-prd"\nusual_concurrency = 50\nmax_concurrency = 200')
                for short in FUNCTIONS
            ),
            ("scan-ingest", "lambda_alias", 'function = "scan-ingest-prd"\nname = "current"'),
            ("rating-engine", "auto_scaling_group", 'name = "rating-engine-prd"\nmax_count = 8'),
            ("core-pg", "aurora_cluster", 'name = "core-pg-prd"'),
            ("billing-mysql", "rds_instance", 'name = "billing-mysql-prd"\nmax_gib = 400'),
            ("geo-redis", "elasticache_group", 'name = "geo-redis-prd"\nnode_group = "0001"'),
            ("label-jobs-dead", "dead_letter_queue", f'arn = "{self.arn("sqs", "label-jobs-dead-prd")}"'),
            ("manifest-export", "event_rule", 'name = "manifest-export-schedule-prd"'),
        )

    def name(self, short):
        return f"{short}-prd"

    def short(self, name):
        """Also the service of a part, such as a target group or an instance of a cluster."""
        name = (name or "").lower()
        if name.startswith(("nat-", "rtb-")):
            return "egress"
        return re.sub(r"(-tg)?-prd(-\d+)?$", "", name)

    def log_group(self, short):
        if short in CONTAINERS:
            return f"/aws/ecs/{self.cluster}/{short}"
        return {
            "rating-engine": "/ec2/rating-engine-prd/application",
            "core-pg": "/aws/rds/cluster/core-pg-prd/postgresql",
            "billing-mysql": "/aws/rds/instance/billing-mysql-prd/error",
        }.get(short, f"/aws/lambda/{self.name(short)}")

    def log_stream(self, short, at, stream):
        if short in self.services:
            tasks = [
                task["taskArn"].rpartition("/")[2]
                for task in self.services[short].tasks
                if "startedAt" in task and task["startedAt"] <= moment(at) <= task.get("stoppedAt", moment(at))
            ]
            return f"ecs/{short}/{self.random.choice(tasks or [stream])}"
        if short == "rating-engine":
            return self.random.choice(self.instances)
        if short == "core-pg":
            return "core-pg-prd-1.0"
        return self.name(short) if short == self.database else super().log_stream(short, at, stream)

    def make_resources(self):
        self.silent = set()
        self.parameters = {"log_min_duration_statement": "5000", "statement_timeout": "60000"}
        infrastructure.make(self)

    def make_metrics(self):
        return telemetry.metrics_of(self)

    def make_alarms(self):
        return telemetry.alarms_of(self)

    def make_decoys(self):
        background.make_decoys(self)

    def make_noise(self):
        background.make_noise(self)

    def usual_minute(self, minutes, random):
        return telemetry.usual_minute(minutes, random)

    def queue_attributes(self, url):
        short = self.short(url.rpartition("/")[2])
        queue = getattr(self.state(), short.removesuffix("-dead").replace("-", "_"))
        waiting, taken = (queue.dead, 0) if short.endswith("-dead") else (queue.depth, queue.in_flight)
        return {
            "ApproximateNumberOfMessages": str(round(waiting)),
            "ApproximateNumberOfMessagesNotVisible": str(round(taken)),
        } | self.queue_changes.get(short, {})

    # What a fault uses

    def java_log(self, short, per_minute, level, logger, message, **when):
        def line(at, _):
            return f"{stamp(at)} {level:>5} 1 --- [nio-8080-exec-{self.random.randint(1, 40)}] {logger} : {message}"

        self.log(short, per_minute, line, **when)

    def tracking_log(self, per_minute, level, message, error=None, **when):
        def line(at, request):
            said = {"time": stamp(at), "level": level, "msg": message, "request_id": request}
            return json.dumps(said | ({"error": error} if error else {}))

        self.log("tracking-svc", per_minute, line, **when)

    def worker_log(self, per_minute, level, message, **when):
        """`{job}` in the message becomes the ID of a message, and `{seconds}` the usual time for a job."""

        def line(at, job):
            text = message.format(job=job, seconds=f"{self.random.uniform(24, 52):.1f}")
            return f"{moment(at):%Y-%m-%d %H:%M:%S},{int(at % 1 * 1000):03} {level} labels.worker {text}"

        self.log("label-worker", per_minute, line, **when)

    def node_log(self, short, per_minute, level, message, **when):
        self.log(short, per_minute, lambda at, request: f"{stamp(at)}\t{request}\t{level}\t{message}", **when)

    def postgres_log(self, per_minute, text, **when):
        def line(at, _):
            client = f"10.0.10.{self.random.randint(20, 250)}({self.random.randint(33000, 60000)})"
            return f"{moment(at):%Y-%m-%d %H:%M:%S} UTC:{client}:booking@core:[{self.random.randint(900, 9000)}]:{text}"

        self.log("core-pg", per_minute, line, **when)

    def report(self, short, per_minute, ms, size, used, more="", **when):
        """The REPORT lines of a function. `ms` is given the time."""

        def line(at, request):
            took = ms(at)
            return (
                f"REPORT RequestId: {request}\tDuration: {took:.2f} ms\tBilled Duration: {int(took) + 1} ms\t"
                f"Memory Size: {size} MB\tMax Memory Used: {used} MB\t{more}"
            )

        self.log(short, per_minute, line, **when)

    def database_event(self, at, name, category, number, message):
        """An event of RDS, both in its API and in EventBridge."""
        is_cluster = name == "core-pg-prd"
        self.database_events.append((at, [category], message, name, "db-cluster" if is_cluster else "db-instance"))
        arn = self.arn("rds", f"{'cluster' if is_cluster else 'db'}:{name}")
        detail = {
            "EventCategories": [category],
            "SourceType": "CLUSTER" if is_cluster else "DB_INSTANCE",
            "SourceArn": arn,
            "Date": stamp(at),
            "Message": message,
            "SourceIdentifier": name,
            "EventID": f"RDS-EVENT-{number:04}",
        }
        self.emit(at, "aws.rds", f"RDS DB {'Cluster' if is_cluster else 'Instance'} Event", arn, detail)

    def set_writer(self, writer):
        self.fields["DBClusterIdentifier", "core-pg-prd"] = {
            "DBClusterMembers": [
                {
                    "DBInstanceIdentifier": f"core-pg-prd-{number}",
                    "IsClusterWriter": number == writer,
                    "DBClusterParameterGroupStatus": "in-sync",
                    "PromotionTier": 1,
                }
                for number in (1, 2)
            ]
        }

    def set_parameter(self, at, who, name, value):
        self.parameters[name] = value
        group = {"DBClusterParameterGroupName": self.name("core-pg16")}
        changed = [{"ParameterName": name, "ParameterValue": value, "ApplyMethod": "immediate"}]
        self.record(at, who, "rds", "ModifyDBClusterParameterGroup", group | {"Parameters": changed}, group)

    def activity(self, at, description, cause, failure=None):
        """A scaling activity of rating-engine."""
        self.group_activities.append(
            {
                "ActivityId": self.identifier(),
                "AutoScalingGroupName": self.name("rating-engine"),
                "AutoScalingGroupARN": self.scaling_group,
                "Description": description,
                "Cause": f"At {stamp(at)[:19]}Z {cause}",
                "StartTime": moment(at),
                "EndTime": moment(at if failure else at + 35),
                "StatusCode": "Failed" if failure else "Successful",
                "Progress": 100,
            }
            | ({"StatusMessage": failure} if failure else {})
        )
        return self.group_activities[-1]
