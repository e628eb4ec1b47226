"""Routes, subnets, load balancers and certificates."""

from moto.ec2.models import ec2_backends

from .registry import amend


@amend("ec2", "DescribeRouteTables")
def mark_black_holes(account, asked, answer):
    gateways = ec2_backends[account.account][account.region].nat_gateways
    for table in answer["RouteTables"]:
        for route in table["Routes"]:
            if "NatGatewayId" in route and gateways[route["NatGatewayId"]].state == "deleted":
                route["State"] = "blackhole"


@amend("elbv2", "DescribeLoadBalancerAttributes")
def add_default_idle_timeout(account, asked, answer):
    key = "idle_timeout.timeout_seconds"
    if ":loadbalancer/app/" in asked["LoadBalancerArn"] and all(each["Key"] != key for each in answer["Attributes"]):
        answer["Attributes"].append({"Key": key, "Value": "60"})


@amend("acm", "DescribeCertificate")
def issue_certificate(account, asked, answer):
    """Moto takes a minute to issue a certificate, and the account is weeks old."""
    certificate = answer["Certificate"]
    if certificate["Status"] == "PENDING_VALIDATION":
        certificate["Status"] = "ISSUED"
        for each in certificate.get("DomainValidationOptions", ()):
            each["ValidationStatus"] = "SUCCESS"
