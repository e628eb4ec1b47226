"""Reads a Blueprint from standard input and synthesises it into the given folder. Any cdk-nag finding is an error."""

import sys

import aws_cdk as cdk
from cdk_nag import AwsSolutionsChecks

from ..synthesis import Blueprint
from .backend import define_backend
from .data import define_data_resources
from .intake import define_intake_queue
from .monitoring import define_budget, define_monitoring
from .network import define_network
from .pages import define_access_logs, define_page_hosting

_CONTEXT = {
    "@aws-cdk/aws-s3:serverAccessLogsUseBucketPolicy": True,
    "@aws-cdk/aws-iam:minimizePolicies": True,
    "@aws-cdk/core:enablePartitionLiterals": True,
    "@aws-cdk/core:defaultCrossStackReferences": "strong",
}


def main(blueprint: Blueprint, folder: str) -> None:
    """Define the stacks and write their templates to the folder."""
    stage = blueprint.stage
    app = cdk.App(outdir=folder, analytics_reporting=False, context=_CONTEXT)
    stacks = {
        part: cdk.Stack(
            app,
            f"{stage.prefix}-{part}",
            # Without an account, CloudFormation chooses the zones and CDK looks nothing up.
            env=cdk.Environment(region=region),
            synthesizer=cdk.LegacyStackSynthesizer(),
        )
        for part, region in stage.stacks.items()
    }
    lasting, replaceable = stacks["data"], stacks["app"]
    net = define_network(lasting, stage)
    stored = define_data_resources(lasting, stage, net)
    queues = define_intake_queue(lasting, stage)
    logs = define_access_logs(replaceable)
    served = define_backend(replaceable, blueprint, net, stored)
    define_page_hosting(replaceable, stage, logs)
    define_monitoring(replaceable, stage, {"database": stored.database_metrics, **queues, **served})
    if stage.budget_usd:
        define_budget(stacks.get("budget", replaceable), stage)
    cdk.Validations.of(app).add_plugins(AwsSolutionsChecks(app))
    app.synth()


if __name__ == "__main__":
    main(Blueprint.model_validate_json(sys.stdin.read()), sys.argv[1])
