"""Defines a VPC in two availability zones, and the security groups for the load balancer and the tasks."""

from dataclasses import dataclass

import aws_cdk as cdk
from aws_cdk import aws_ec2 as ec2

from ..stages import DeploymentStage
from .common import acknowledge_nag_finding


@dataclass(frozen=True, slots=True)
class StackNetwork:
    """The VPC and security groups that the other resources use."""

    vpc: ec2.Vpc
    balancer: ec2.SecurityGroup
    tasks: ec2.SecurityGroup


def define_network(stack: cdk.Stack, stage: DeploymentStage) -> StackNetwork:
    """Define a VPC with three kinds of subnet: public for the load balancer, private for tasks, isolated for data."""
    kinds = {
        "Public": ec2.SubnetType.PUBLIC,
        "Tasks": ec2.SubnetType.PRIVATE_WITH_EGRESS,
        "Data": ec2.SubnetType.PRIVATE_ISOLATED,
    }
    vpc = ec2.Vpc(
        stack,
        "Vpc",
        ip_addresses=ec2.IpAddresses.cidr(stage.network),
        max_azs=2,
        nat_gateways=stage.copies,
        subnet_configuration=[
            ec2.SubnetConfiguration(name=name, subnet_type=kind, cidr_mask=24) for name, kind in kinds.items()
        ],
    )
    vpc.add_flow_log("Rejected", traffic_type=ec2.FlowLogTrafficType.REJECT)
    of_tasks = [ec2.SubnetSelection(subnet_group_name="Tasks")]
    vpc.add_gateway_endpoint("S3", service=ec2.GatewayVpcEndpointAwsService.S3, subnets=of_tasks)
    vpc.add_gateway_endpoint("DynamoDb", service=ec2.GatewayVpcEndpointAwsService.DYNAMODB, subnets=of_tasks)
    balancer = ec2.SecurityGroup(stack, "BalancerGroup", vpc=vpc, allow_all_outbound=False)
    acknowledge_nag_finding(
        balancer, "EC23", "People, Slack and alert sources come from anywhere; the product authenticates them."
    )
    return StackNetwork(vpc, balancer, ec2.SecurityGroup(stack, "TaskGroup", vpc=vpc))
