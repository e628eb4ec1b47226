"""Defines the persistent resources: Aurora, the ledger's mirror, the archive, the secrets and the log group."""

from dataclasses import dataclass

import aws_cdk as cdk
from aws_cdk import aws_dynamodb as dynamodb
from aws_cdk import aws_ec2 as ec2
from aws_cdk import aws_ecs as ecs
from aws_cdk import aws_iam as iam
from aws_cdk import aws_logs as logs
from aws_cdk import aws_rds as rds
from aws_cdk import aws_s3 as s3
from aws_cdk import aws_secretsmanager as secretsmanager

from incident_commander.server.operating.cloudwatch.definitions import MetricOrigin

from ..stages import DeploymentStage
from .common import acknowledge_nag_finding
from .network import StackNetwork

_NAME = "commander"
_POSTGRES_PORT = 5432
_KEEP = cdk.RemovalPolicy.RETAIN_ON_UPDATE_OR_DELETE
_NOT_ROTATED = "Tasks read secrets only when they start, and the ledger's key must never change."


@dataclass(frozen=True, slots=True)
class Data:
    """The persistent resources that the tasks need access to.

    Attributes:
        archive_export: The name under which the archive bucket's ARN is exported. cdk-nag's finding contains it.
    """

    environment: dict[str, str]
    secrets: dict[str, ecs.Secret]
    mirror_arn: str
    archive_export: str
    log: logs.LogGroup
    database_metrics: MetricOrigin


def define_data_resources(stack: cdk.Stack, stage: DeploymentStage, net: StackNetwork) -> Data:
    """Define the persistent resources of a stage."""
    generated = {
        "PGPASSWORD": _secret(stack, "DatabasePassword"),  # libpq reads it, so the URL is no secret
        "IC_SECRET_KEY": _secret(stack, "SecretKey"),
        "IC_OPERATOR_TOKEN": _secret(stack, "OperatorToken"),
        "IC_ALERT_SECRETS": _secret(stack, "AlertSecrets", secret_string_template="{}", generate_string_key="default"),
    }
    database, mirror = _database(stack, stage, net, generated["PGPASSWORD"]), _mirror(stack)
    archive, archive_export = _archive(stack), f"{stage.prefix}-ArchiveArn"
    stack.export_value(archive.bucket_arn, name=archive_export)
    log = logs.LogGroup(stack, "TaskLog", retention=logs.RetentionDays.THREE_MONTHS, removal_policy=_KEEP)
    cdk.CfnOutput(stack, "OperatorTokenArn", value=generated["IC_OPERATOR_TOKEN"].secret_arn)
    cdk.CfnOutput(stack, "AlertSecretsArn", value=generated["IC_ALERT_SECRETS"].secret_arn)
    cdk.CfnOutput(stack, "LogGroup", value=log.log_group_name)
    host = database.cluster_endpoint.hostname
    return Data(
        environment={
            "IC_DATABASE_URL": f"postgresql://{_NAME}@{host}:{_POSTGRES_PORT}/{_NAME}",
            "PGSSLMODE": "require",
            # After a failover, the name points at the old writer for some seconds.
            "PGTARGETSESSIONATTRS": "read-write",
            "IC_LEDGER_MIRROR_TABLE": mirror.table_name,
            "IC_ARCHIVE_DIR": f"s3://{archive.bucket_name}",
        },
        secrets={name: ecs.Secret.from_secrets_manager(secret) for name, secret in generated.items()},
        mirror_arn=mirror.table_arn,
        archive_export=archive_export,
        log=log,
        database_metrics=MetricOrigin("AWS/RDS", {"DBClusterIdentifier": database.cluster_identifier}),
    )


def _secret(stack: cdk.Stack, name: str, **as_json: str) -> secretsmanager.Secret:
    # CloudFormation generates a new value whenever these options change.
    generator = secretsmanager.SecretStringGenerator(password_length=48, exclude_punctuation=True, **as_json)
    secret = secretsmanager.Secret(stack, name, generate_secret_string=generator, removal_policy=_KEEP)
    acknowledge_nag_finding(secret, "SMG4", _NOT_ROTATED)
    stack.export_value(secret.secret_arn)  # stays exported if a stage gives its own secret
    return secret


def _for_tasks(stack: cdk.Stack, name: str, net: StackNetwork, port: int) -> ec2.SecurityGroup:
    group = ec2.SecurityGroup(stack, name, vpc=net.vpc, allow_all_outbound=False)
    group.add_ingress_rule(net.tasks, ec2.Port.tcp(port), "From the tasks")
    return group


def _database(
    stack: cdk.Stack, stage: DeploymentStage, net: StackNetwork, password: secretsmanager.Secret
) -> rds.DatabaseCluster:
    version = rds.AuroraPostgresEngineVersion.of(stage.postgres_version, stage.postgres_version.partition(".")[0])
    cluster = rds.DatabaseCluster(
        stack,
        "Database",
        engine=rds.DatabaseClusterEngine.aurora_postgres(version=version),
        credentials=rds.Credentials.from_password(_NAME, password.secret_value),
        default_database_name=_NAME,
        writer=rds.ClusterInstance.serverless_v2("Writer"),
        readers=[rds.ClusterInstance.serverless_v2("Standby", scale_with_writer=True)] if stage.standby else [],
        serverless_v2_min_capacity=float(stage.min_acu),
        serverless_v2_max_capacity=float(stage.max_acu),
        vpc=net.vpc,
        vpc_subnets=ec2.SubnetSelection(subnet_group_name="Data"),
        security_groups=[_for_tasks(stack, "DatabaseGroup", net, _POSTGRES_PORT)],
        parameters={"rds.force_ssl": "1"},
        storage_encrypted=True,
        backup=rds.BackupProps(retention=cdk.Duration.days(14)),
        deletion_protection=True,
    )
    acknowledge_nag_finding(cluster, "RDS6", "The workflow engine takes a fixed URL, so it cannot renew IAM tokens.")
    return cluster


def _mirror(stack: cdk.Stack) -> dynamodb.Table:
    changes = ("UpdateItem", "DeleteItem", "BatchWriteItem", "PartiQLUpdate", "PartiQLDelete")
    unchangeable = iam.PolicyStatement(
        effect=iam.Effect.DENY,
        principals=[iam.AnyPrincipal()],
        actions=[f"dynamodb:{each}" for each in changes],
        resources=["*"],
    )
    return dynamodb.Table(
        stack,
        "LedgerMirror",
        partition_key=dynamodb.Attribute(name="series", type=dynamodb.AttributeType.NUMBER),
        sort_key=dynamodb.Attribute(name="sequence", type=dynamodb.AttributeType.NUMBER),
        billing_mode=dynamodb.BillingMode.PAY_PER_REQUEST,
        point_in_time_recovery_specification={"point_in_time_recovery_enabled": True},
        resource_policy=iam.PolicyDocument(statements=[unchangeable]),
        deletion_protection=True,
    )


def _archive(stack: cdk.Stack) -> s3.Bucket:
    bucket = s3.Bucket(
        stack,
        "Archive",
        block_public_access=s3.BlockPublicAccess.BLOCK_ALL,
        encryption=s3.BucketEncryption.S3_MANAGED,
        enforce_ssl=True,
        versioned=True,  # The right to add a file would otherwise be enough to destroy one.
        removal_policy=_KEEP,
    )
    acknowledge_nag_finding(bucket, "S1", "Only the tasks have access, and the ledger records each file's hash.")
    cdk.CfnOutput(stack, "ArchiveBucket", value=bucket.bucket_name)
    return bucket
