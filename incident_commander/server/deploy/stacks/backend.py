"""Defines the Fargate service and its load balancer. The service runs the image built from packaging/Dockerfile."""

import json

import aws_cdk as cdk
from aws_cdk import aws_certificatemanager as acm
from aws_cdk import aws_ecr as ecr
from aws_cdk import aws_ecs as ecs
from aws_cdk import aws_elasticloadbalancingv2 as elb
from aws_cdk import aws_iam as iam
from aws_cdk import aws_route53 as route53
from aws_cdk import aws_route53_targets as aliases
from aws_cdk import aws_secretsmanager as secretsmanager

from incident_commander.core.aws.permission import IamStatement
from incident_commander.core.aws.stack_roles import format_role_name
from incident_commander.server.operating import mirror
from incident_commander.server.operating.archive.locations import S3_PERMISSIONS
from incident_commander.server.operating.cloudwatch.definitions import MetricOrigin

from ..stages import DeploymentStage
from ..synthesis import Blueprint
from .common import acknowledge_nag_finding, publish_domain
from .data import Data
from .network import StackNetwork

_PORT = 8000
_VOLUME = "/data"


def define_backend(stack: cdk.Stack, blueprint: Blueprint, net: StackNetwork, stored: Data) -> dict[str, MetricOrigin]:
    """Define the Fargate service and its load balancer, and return the CloudWatch sources of their metrics."""
    stage = blueprint.stage
    cluster = ecs.Cluster(stack, "Cluster", vpc=net.vpc, container_insights_v2=ecs.ContainerInsights.ENABLED)
    service = ecs.FargateService(
        stack,
        "Service",
        cluster=cluster,
        task_definition=_task(stack, blueprint, net, stored),
        security_groups=[net.tasks],
        desired_count=stage.min_tasks,
        min_healthy_percent=100,
        circuit_breaker=ecs.DeploymentCircuitBreaker(enable=True, rollback=True),
        health_check_grace_period=cdk.Duration.minutes(3),
        propagate_tags=ecs.PropagatedTagSource.SERVICE,
    )
    scaling = service.auto_scale_task_count(min_capacity=stage.min_tasks, max_capacity=stage.max_tasks)
    scaling.scale_on_cpu_utilization("Cpu", target_utilization_percent=60, scale_in_cooldown=cdk.Duration.minutes(15))
    return {
        "service": MetricOrigin("AWS/ECS", {"ClusterName": cluster.cluster_name, "ServiceName": service.service_name}),
        "targets": _balancer(stack, stage, net, service),
    }


def _task(stack: cdk.Stack, blueprint: Blueprint, net: StackNetwork, stored: Data) -> ecs.FargateTaskDefinition:
    stage = blueprint.stage
    task = ecs.FargateTaskDefinition(stack, "Task", cpu=stage.cpus * 1024, memory_limit_mib=stage.memory_gb * 1024)
    repository, _, tag = stage.image.partition(":")
    given = {
        name: ecs.Secret.from_secrets_manager(secretsmanager.Secret.from_secret_complete_arn(stack, name, arn))
        for name, arn in stage.secrets.items()
    }
    kernel = ecs.LinuxParameters(stack, "Kernel", init_process_enabled=True)
    kernel.drop_capabilities(ecs.Capability.ALL)
    container = task.add_container(
        "app",
        image=ecs.ContainerImage.from_ecr_repository(
            ecr.Repository.from_repository_name(stack, "Images", repository), tag
        ),
        environment={
            **stage.environment(),
            **stored.environment,
            "IC_TRUSTED_PROXIES": json.dumps([subnet.ipv4_cidr_block for subnet in net.vpc.public_subnets]),
            # Fargate gives a mount to root, unless the image declares it as a VOLUME.
            "HOME": _VOLUME,
            "TMPDIR": _VOLUME,
        },
        secrets=stored.secrets | given,
        port_mappings=[ecs.PortMapping(container_port=_PORT)],
        readonly_root_filesystem=True,
        linux_parameters=kernel,
        logging=ecs.LogDrivers.aws_logs(
            stream_prefix="task", log_group=stored.log, mode=ecs.AwsLogDriverMode.NON_BLOCKING
        ),
    )
    task.add_volume(name="data")
    container.add_mount_points(ecs.MountPoint(source_volume="data", container_path=_VOLUME, read_only=False))
    acknowledge_nag_finding(
        task, "ECS2", "These variables are no secrets: a stage with a secret among its settings is refused."
    )
    acknowledge_nag_finding(task.execution_role, "IAM5[Resource::*]", "ecr:GetAuthorizationToken takes no resource.")

    mirroring = IamStatement(sid="MirrorLedger", actions=mirror.PERMISSIONS, resources=(stored.mirror_arn,))
    archive_files = f"{cdk.Fn.import_value(stored.archive_export)}/incidents-*"
    archiving = IamStatement(sid="ArchiveIncidents", actions=S3_PERMISSIONS, resources=(archive_files,))
    acknowledge_nag_finding(
        task.task_role, f"IAM5[Resource::{stored.archive_export}/incidents-*]", "Each archive file has a new name."
    )
    # Setup connects accounts after the deployment. Their roles must also trust this one, with the external ID.
    roles = tuple(f"arn:aws:iam::*:role/{format_role_name('*', kind)}" for kind in ("Read", "Act"))
    connecting = IamStatement(sid="AssumeRolesOfConnectedAccounts", actions=("sts:AssumeRole",), resources=roles)
    for role in roles:
        acknowledge_nag_finding(task.task_role, f"IAM5[Resource::{role}]", "The accounts are not known in advance.")
    for statement in (*blueprint.permissions, mirroring, archiving, connecting):
        task.add_to_task_role_policy(iam.PolicyStatement.from_json(statement.as_iam()))
    for pattern in sorted({arn for each in blueprint.permissions for arn in each.resources if "*" in arn}):
        acknowledge_nag_finding(
            task.task_role, f"IAM5[Resource::{pattern}]", "`doctor --iam` names a resource wherever one is known."
        )
    return task


def _balancer(stack: cdk.Stack, stage: DeploymentStage, net: StackNetwork, service: ecs.FargateService) -> MetricOrigin:
    balancer = elb.ApplicationLoadBalancer(
        stack,
        "Balancer",
        vpc=net.vpc,
        security_group=net.balancer,
        internet_facing=True,
        # Longer than the pause between a WebSocket's pings, and shorter than the server's KEEP_ALIVE_SECONDS.
        idle_timeout=cdk.Duration.minutes(5),
        drop_invalid_header_fields=True,
    )
    # CloudFormation leaves an attribute as it is unless the template gives a value.
    balancer.set_attribute("access_logs.s3.enabled", "false")
    acknowledge_nag_finding(
        balancer, "ELB2", "Access logs store whole URLs, which include alert secrets and links that acknowledge pages."
    )
    balancer.add_redirect()
    by_dns = acm.CertificateValidation.from_dns(
        route53.HostedZone.from_hosted_zone_id(stack, "Zone", stage.hosted_zone_id)
    )
    certificate = acm.Certificate(stack, "ApiCertificate", domain_name=stage.api_domain, validation=by_dns)
    listener = balancer.add_listener(
        "Tls", port=443, certificates=[certificate], ssl_policy=elb.SslPolicy.RECOMMENDED_TLS
    )
    targets = listener.add_targets(
        "Tasks",
        targets=[service],
        port=_PORT,
        protocol=elb.ApplicationProtocol.HTTP,
        stickiness_cookie_duration=cdk.Duration.days(1),
        deregistration_delay=cdk.Duration.seconds(30),
        # ECS replaces an unhealthy task, so the checks must outlast a failover of the database.
        health_check=elb.HealthCheck(
            path="/health/ready",
            interval=cdk.Duration.seconds(15),
            timeout=cdk.Duration.seconds(10),
            healthy_threshold_count=2,
            unhealthy_threshold_count=8,
        ),
    )
    # CDK's own list repeats the target group, which cfn-lint reports, and lacks the right to pull the image.
    roles = (service.task_definition.task_role, service.task_definition.execution_role)
    first = (listener, *(role.node.find_child("DefaultPolicy") for role in roles))
    names = [stack.get_logical_id(each.node.default_child) for each in first]
    service.node.default_child.add_override("DependsOn", names)
    publish_domain(stack, "Api", stage, stage.api_domain, aliases.LoadBalancerTarget(balancer))
    dimensions = {"LoadBalancer": balancer.load_balancer_full_name, "TargetGroup": targets.target_group_full_name}
    return MetricOrigin("AWS/ApplicationELB", dimensions)
