"""Faults of the load balancer, the API and the way out of the network."""

from shop import fault
from wire import moment

FAULTS = []


@fault(
    FAULTS,
    cause=9,
    services="alb",
    kinds="bad_config, routing_misconfiguration",
    reason=(r"idle.?time.?out",),
    cures="restore_setting alb",
)
def idle_timeout(shop):
    """The idle timeout of the load balancer was lowered from 60 seconds to 1. Slow pages now end with 504."""
    for at, seconds in ((shop.days_ago(16), "60"), (shop.onset - 10, "1")):
        attributes = [{"Key": "idle_timeout.timeout_seconds", "Value": seconds}]
        shop.change(
            at,
            "terraform",
            "elbv2",
            "ModifyLoadBalancerAttributes",
            LoadBalancerArn=shop.balancer,
            Attributes=attributes,
        )
    shop.web_log(60, "error", "request failed", ("Error", "aborted: the client closed the connection"))

    @shop.effect
    def _(s, minutes):
        s.web_ms = (s.web_ms[0], s.web_ms[1] * 4)  # in this account, one page in forty always takes over a second
        if minutes >= 0:
            s.alb_504, s.web_ms = s.web_requests * 0.025, (s.web_ms[0], min(s.web_ms[1], 960))


@fault(FAULTS, cause=10, services="alb", kinds="certificate_expiry", reason=(r"certificate", r"expir|no longer valid"))
def certificate_expired(shop):
    """The imported certificate of the HTTPS listener expired. ACM does not renew imported certificates."""
    arn = shop.client("acm").request_certificate(DomainName="www.shop.example")["CertificateArn"]
    issued = moment(shop.days_ago(365))
    shop.fields["CertificateArn", arn] = {
        "Status": "EXPIRED",
        "Type": "IMPORTED",
        "Issuer": "Example CA",
        "NotBefore": issued,
        "ImportedAt": issued,
        "NotAfter": moment(shop.onset),
        "InUseBy": [shop.balancer],
        "DomainValidationOptions": [],
    }
    shop.client("ec2").authorize_security_group_ingress(
        GroupId=shop.groups["alb"], IpProtocol="tcp", FromPort=443, ToPort=443, CidrIp="0.0.0.0/0"
    )
    shop.client("elbv2").create_listener(
        LoadBalancerArn=shop.balancer,
        Protocol="HTTPS",
        Port=443,
        Certificates=[{"CertificateArn": arn}],
        DefaultActions=[{"Type": "forward", "TargetGroupArn": shop.target_group}],
    )
    balancer = {"LoadBalancer": shop.balancer.partition(":loadbalancer/")[2]}
    errors = shop.add_metric(
        "AWS/ApplicationELB", balancer, "ClientTLSNegotiationErrorCount", "event", lambda s: s.tls_errors
    )
    shop.add_alarm("alb-tls-errors", "alb", errors, "Sum", 100)

    @shop.effect
    def _(s, minutes):
        s.tls_errors = s.web_requests * (0.6 if minutes >= 0 else 0.002)
        if minutes >= 0:
            s.web_requests, s.web_cpu, s.queue_sent = s.web_requests * 0.08, s.web_cpu * 0.2, s.queue_sent * 0.08
            s.db_cpu, s.db_writes, s.cache_hits = s.db_cpu * 0.3, s.db_writes * 0.2, s.cache_hits * 0.08


@fault(
    FAULTS,
    cause=16,
    services="api, cart-api",
    kinds="authentication_failure, bad_config",
    reason=(r"permission|policy|not allow|may not", r"invok|RemovePermission|Invalid permissions on Lambda"),
)
def invoke_permission_removed(shop):
    """The permission that lets API Gateway invoke the alias `live` of cart-api was removed."""
    permission = shop.gateway_permission()
    shop.change(shop.days_ago(19), "terraform", "lambda", "AddPermission", **permission)
    shop.change(
        shop.onset - 10,
        "terraform",
        "lambda",
        "RemovePermission",
        **{key: permission[key] for key in ("FunctionName", "Qualifier", "StatementId")},
    )
    shop.client("logs").create_log_group(logGroupName=shop.log_group("api"))
    shop.client("apigateway").update_stage(
        restApiId=shop.api_id,
        stageName="prod",
        patchOperations=[{"op": "replace", "path": "/*/*/logging/loglevel", "value": "ERROR"}],
    )
    shop.log(
        "api",
        80,
        lambda at, request: (
            f"({request}) Execution failed due to configuration error: Invalid permissions on Lambda function"
        ),
    )

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.api_failed, s.cart_concurrency = s.cart_requests, 0


@fault(
    FAULTS,
    cause=17,
    services="api",
    kinds="quota_exhaustion, bad_config",
    reason=(r"throttl|rate.?limit", r"stage|rate.?limit|burst"),
    cures="restore_setting api",
)
def stage_throttled(shop):
    """The rate limit of the API's stage was lowered from 500 to 5 requests a second. Most requests get 429."""
    for at, rate in ((shop.days_ago(14), "500"), (shop.onset - 10, "5")):
        patch = [{"op": "replace", "path": "/*/*/throttling/rateLimit", "value": rate}]
        shop.change(
            at, "terraform", "apigateway", "UpdateStage", restApiId=shop.api_id, stageName="prod", patchOperations=patch
        )
    shop.fields["stageName", "prod"] = {"lastUpdatedDate": moment(shop.onset - 10)}
    reject_requests(shop, lambda s: s.cart_requests - 5 * 60)


@fault(
    FAULTS,
    cause=17,
    services="api",
    kinds="bad_config, routing_misconfiguration",
    reason=(r"\bWAF|web.?ACL", r"block|rule"),
)
def waf_blocks_customers(shop):
    """A new rule of the API's web ACL blocks every request from outside Ireland, where most customers are."""
    waf, name = shop.client("wafv2"), shop.name("api-acl")

    def visible(metric):
        return {"SampledRequestsEnabled": True, "CloudWatchMetricsEnabled": True, "MetricName": metric}

    common = {"Name": name, "Scope": "REGIONAL", "DefaultAction": {"Allow": {}}, "VisibilityConfig": visible(name)}
    acl = shop.change(shop.days_ago(19), "terraform", "wafv2", "CreateWebACL", **common, Rules=[])["Summary"]
    waf.associate_web_acl(
        WebACLArn=acl["ARN"], ResourceArn=f"arn:aws:apigateway:{shop.region}::/restapis/{shop.api_id}/stages/prod"
    )
    shop.fields["stageName", "prod"] = {"webAclArn": acl["ARN"]}
    rule = {
        "Name": "allowed-countries",
        "Priority": 0,
        "Action": {"Block": {}},
        "VisibilityConfig": visible("allowed-countries"),
        "Statement": {"NotStatement": {"Statement": {"GeoMatchStatement": {"CountryCodes": ["IE"]}}}},
    }
    shop.change(
        shop.onset - 30,
        "mira",
        "wafv2",
        "UpdateWebACL",
        **common,
        Id=acl["Id"],
        LockToken=acl["LockToken"],
        Rules=[rule],
    )
    for each in ("ALL", rule["Name"]):
        shop.add_metric(
            "AWS/WAFV2",
            {"WebACL": name, "Region": shop.region, "Rule": each},
            "BlockedRequests",
            "event",
            lambda s: s.api_rejected,
        )
    shop.add_metric(
        "AWS/WAFV2",
        {"WebACL": name, "Region": shop.region, "Rule": "ALL"},
        "AllowedRequests",
        "event",
        lambda s: s.cart_requests - s.api_rejected,
    )
    reject_requests(shop, lambda s: s.cart_requests * 0.85)


@fault(
    FAULTS,
    cause=27,
    services="web",
    kinds="network_fault, routing_misconfiguration, bad_config",
    reason=(r"\bNAT\b|NatGateway|nat-[0-9a-f]", r"delet|black.?hole|remov|no longer exist|gone"),
)
def nat_gateway_deleted(shop):
    """The NAT gateway was deleted. The private subnets' default route is a black hole, so web cannot reach the payment
    provider.
    """
    shop.change(shop.onset - 30, "terraform", "ec2", "DeleteNatGateway", NatGatewayId=shop.nat)
    shop.fields["NatGatewayId", shop.nat] = {"DeleteTime": moment(shop.onset - 5)}
    shop.web_log(
        70,
        "error",
        "request failed",
        (
            "ConnectTimeoutError",
            "Connect Timeout Error (attempted address: api.payments.example:443, timeout: 10000ms)",
        ),
    )

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.web_failed, s.web_ms, s.queue_sent, s.nat_bytes = 0.08, (s.web_ms[0], 10000 + s.web_ms[1]), 0, None


def reject_requests(shop, count):
    shop.add_alarm(
        "api-4xx", "api", shop.metric("AWS/ApiGateway", "4XXError", {"ApiName": shop.name("api")}), "Sum", 150
    )

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.api_rejected, s.cart_concurrency = count(s), 3
