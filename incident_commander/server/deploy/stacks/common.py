"""Definitions that several parts of the stacks use."""

import aws_cdk as cdk
from aws_cdk import aws_iam as iam
from aws_cdk import aws_route53 as route53
from aws_cdk import aws_sns as sns

from ..stages import DeploymentStage


def acknowledge_nag_finding(resource: cdk.IResource, rule: str, reason: str) -> None:
    """Acknowledge a cdk-nag finding for one resource."""
    cdk.Validations.of(resource).acknowledge(cdk.Acknowledgment(id=f"AwsSolutions-{rule}", reason=reason))


def define_alarm_topic(stack: cdk.Stack, name: str, stage: DeploymentStage) -> sns.Topic:
    """Define an SNS topic that the account's CloudWatch alarms can publish to, and output its ARN."""
    topic = sns.Topic(stack, name, enforce_ssl=True)
    topic.add_to_resource_policy(
        iam.PolicyStatement(
            principals=[iam.ServicePrincipal("cloudwatch.amazonaws.com")],
            actions=["sns:Publish"],
            resources=[topic.topic_arn],
            conditions={"StringEquals": {"aws:SourceAccount": stage.account}},
        )
    )
    cdk.CfnOutput(stack, f"{name}Arn", value=topic.topic_arn)
    return topic


def publish_domain(
    stack: cdk.Stack, name: str, stage: DeploymentStage, domain: str, target: route53.IAliasRecordTarget
) -> None:
    """Point a domain at a target, and add the domain's URL to the stack's outputs."""
    zone = route53.HostedZone.from_hosted_zone_attributes(
        stack, f"{name}Zone", hosted_zone_id=stage.hosted_zone_id, zone_name=stage.domain
    )
    alias = route53.RecordTarget.from_alias(target)
    route53.ARecord(stack, f"{name}Record", zone=zone, record_name=f"{domain}.", target=alias)
    cdk.CfnOutput(stack, f"{name}Url", value=f"https://{domain}")
