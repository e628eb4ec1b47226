"""Faults outside the list of 30 causes, other forms of those causes, and faults next to a misleading change."""

import json

from faults_functions import fail_orders
from shop import fault

FAULTS = []
NETWORK = "network_fault, bad_config, routing_misconfiguration"


def fail_web(shop, error, share=0.4):
    shop.web_log(80, "error", "request failed", ("Error", error))

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.web_failed = share


def fail_carts(shop, kind, message):
    shop.lambda_error("cart-api", 80, kind, message, "line 61, in add_item")

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.cart_failed, s.table_writes = 0.5, 0


def delay_orders(shop, calls, concurrency):
    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.fulfilment_calls, s.fulfilment_concurrency = calls, concurrency
            s.queue_depth, s.queue_age = 150 * (minutes + 1), 60 * (minutes + 1)


@fault(FAULTS, services="web, sessions", kinds=NETWORK, reason=("outbound|egress|removed", "6379|sessions"))
def egress_narrowed(shop):
    """The security group of web lost its rule for all outbound traffic, and may now reach only the database."""
    group = shop.groups["web"]
    everything = [{"IpProtocol": "-1", "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}]
    allowed = shop.rule("orders-db", "web", 5432)["IpPermissions"]
    allowed += [{"IpProtocol": "tcp", "FromPort": 443, "ToPort": 443, "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}]
    shop.change(shop.onset - 30, "mira", "ec2", "AuthorizeSecurityGroupEgress", GroupId=group, IpPermissions=allowed)
    shop.change(shop.onset - 20, "mira", "ec2", "RevokeSecurityGroupEgress", GroupId=group, IpPermissions=everything)
    fail_web(shop, "connect ETIMEDOUT 10.0.11.80:6379")


@fault(FAULTS, services="web, alb", kinds=NETWORK, reason=("security group", "8080"))
def load_balancer_locked_out(shop):
    """The rule that lets the load balancer reach web was revoked, so its health checks time out."""
    shop.change(shop.onset - 40, "terraform", "ec2", "RevokeSecurityGroupIngress", **shop.rule("alb", "web", 8080))
    shop.target_health = {"State": "unhealthy", "Reason": "Target.Timeout", "Description": "Request timed out"}

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.web_healthy, s.web_unhealthy, s.alb_504, s.web_cpu = 0, 4, s.web_requests, 2


@fault(FAULTS, services="web", kinds=NETWORK, reason=("ACL", "443"))
def network_acl_denies(shop):
    """A new rule in the network ACL denies outbound traffic on port 443, so web cannot reach the payment provider."""
    acls = shop.client("ec2").describe_network_acls(Filters=[{"Name": "vpc-id", "Values": [shop.vpc]}])["NetworkAcls"]
    rule = {"RuleNumber": 50, "Protocol": "6", "RuleAction": "deny", "Egress": True, "CidrBlock": "0.0.0.0/0"}
    rule |= {"NetworkAclId": acls[0]["NetworkAclId"], "PortRange": {"From": 443, "To": 443}}
    shop.change(shop.onset - 15, "jonas", "ec2", "CreateNetworkAclEntry", **rule)
    fail_web(shop, "request to https://api.payments.example/charges timed out")


@fault(FAULTS, services="web", kinds=NETWORK, reason=("route", r"0\.0\.0\.0/0"))
def default_route_deleted(shop):
    """The default route of the private subnets was deleted."""
    route = {"RouteTableId": shop.route_tables["private"], "DestinationCidrBlock": "0.0.0.0/0"}
    shop.change(shop.onset - 15, "terraform", "ec2", "DeleteRoute", **route)
    fail_web(shop, "The operation timed out")


@fault(
    FAULTS,
    services="order-events, fulfilment",
    kinds="bad_config, queue_backlog",
    reason=("visibility",),
    cures="restore_setting order-events",
)
def visibility_timeout_lowered(shop):
    """The visibility timeout of order-events was lowered from 60 to 2 seconds, so orders are processed repeatedly."""
    url = shop.dead_letter_queue.removesuffix("-dlq")
    for at, seconds in ((shop.days_ago(9), "60"), (shop.onset - 10, "2")):
        shop.change(
            at, "terraform", "sqs", "SetQueueAttributes", QueueUrl=url, Attributes={"VisibilityTimeout": seconds}
        )
    shop.lambda_error("fulfilment", 60, "UniqueViolation", "this order has been shipped already", "line 40, in ship")
    fail_orders(shop, 0.5, (3400, 7200))


@fault(FAULTS, services="fulfilment, order-events", kinds="bad_config, queue_backlog", reason=("mapping",))
def trigger_deleted(shop):
    """The event source mapping of fulfilment was deleted."""
    shop.change(shop.onset - 10, "jonas", "lambda", "DeleteEventSourceMapping", UUID=shop.mapping)
    delay_orders(shop, 0, 0)


@fault(FAULTS, services="fulfilment", kinds="bad_config", reason=("DB_HOST",))
def function_variable_mistyped(shop):
    """A variable of fulfilment names a host that does not exist. CloudTrail does not show variables."""
    shop.configure_function(
        shop.onset - 10, "mira", "fulfilment", Environment={"Variables": {"DB_HOST": "db.shop.interal"}}
    )
    error = 'could not translate host name "db.shop.interal" to address: Name or service not known'
    shop.lambda_error("fulfilment", 70, "OperationalError", error, "line 12, in connect")
    fail_orders(shop, 1.0, (40, 90))


@fault(FAULTS, services="cart-api, carts", kinds="bad_config, dependency_failure", reason=("carts", "not exist|delet"))
def table_deleted(shop):
    """The table carts was deleted."""
    shop.change(shop.onset - 10, "terraform", "dynamodb", "DeleteTable", TableName=shop.name("carts"))
    error = (
        "An error occurred (ResourceNotFoundException) when calling the GetItem operation: Requested resource not found"
    )
    fail_carts(shop, "ResourceNotFoundException", error)


@fault(
    FAULTS,
    services="web",
    kinds="overload, bad_config",
    reason=("desiredCount",),
    cures="restore_setting web, scale_out web",
)
def scaled_in_too_far(shop):
    """The desired count of web was lowered from 4 to 2."""
    web = shop.services["web"]
    shop.record(
        shop.days_ago(12),
        "mira",
        "ecs",
        "UpdateService",
        {"cluster": shop.cluster, "service": web.name, "desiredCount": 4},
    )
    shop.record(
        shop.onset - 20,
        "jonas",
        "ecs",
        "UpdateService",
        {"cluster": shop.cluster, "service": web.name, "desiredCount": 2},
    )
    web.count = 2
    for task in web.running()[:2]:
        web.stop(
            task, shop.onset, "ServiceSchedulerInitiated", "Scaling activity initiated by (deployment)", exitCode=0
        )

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.web_running = s.web_healthy = 2
            s.web_cpu, s.web_ms = 97, (s.web_ms[0] * 9, s.web_ms[1] * 9)


@fault(
    FAULTS, services="web, orders-db", kinds="connection_pool_exhaustion, bad_config", reason=("max_connections", "60")
)
def max_connections_lowered(shop):
    """The parameter max_connections was lowered from 400 to 60."""
    parameter = {"ParameterName": "max_connections", "ParameterValue": "60", "ApplyMethod": "pending-reboot"}
    shop.change(
        shop.onset - 200,
        "mira",
        "rds",
        "ModifyDBParameterGroup",
        DBParameterGroupName=shop.name("orders"),
        Parameters=[parameter],
    )
    fail_web(shop, "sorry, too many clients already")


@fault(FAULTS, services="cart-api", kinds="authentication_failure, bad_config", reason=("guardrails", "den(y|ies)"))
def explicit_deny(shop):
    """A managed policy that denies writes to DynamoDB was attached to the role of cart-api."""
    statement = {"Effect": "Deny", "Action": "dynamodb:Put*", "Resource": "*"}
    document = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    arn = shop.client("iam").create_policy(PolicyName="guardrails", PolicyDocument=document)["Policy"]["Arn"]
    shop.change(
        shop.onset - 25, "security", "iam", "AttachRolePolicy", RoleName=shop.name("cart-api-role"), PolicyArn=arn
    )
    fail_carts(
        shop,
        "ClientError",
        f"User: arn:aws:sts::{shop.account}:assumed-role/{shop.name('cart-api-role')}/cart is not authorized "
        f"to perform: dynamodb:PutItem on resource: {shop.table} with an explicit deny in an identity-based policy",
    )


@fault(FAULTS, services="web, api.payments.example", kinds="dependency_failure", reason=("payment",))
def provider_down_beside_changes(shop):
    """The payment provider fails. Just before, an unused rule was revoked and a harmless setting of web was changed."""
    unused = shop.rule("bastion", "orders-db", 5432)
    shop.client("ec2").authorize_security_group_ingress(**unused)
    shop.change(shop.onset - 50, "mira", "ec2", "RevokeSecurityGroupIngress", **unused)
    shop.record(
        shop.onset - 130,
        "terraform",
        "rds",
        "ModifyDBInstance",
        {"DBInstanceIdentifier": shop.name("orders-db"), "BackupRetentionPeriod": 7},
    )
    shop.change(
        shop.onset - 170,
        "terraform",
        "elbv2",
        "ModifyTargetGroup",
        TargetGroupArn=shop.target_group,
        HealthCheckIntervalSeconds=20,
    )
    shop.decoys += [record["eventID"] for _, record, _ in shop.trail]
    fail_web(shop, "POST https://api.payments.example/charges failed with 503 Service Unavailable", 0.15)
