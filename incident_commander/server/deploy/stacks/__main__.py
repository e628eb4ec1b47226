"""Reads a Blueprint from standard input and synthesises it into the given folder. Any cdk-nag finding is an error."""

import sys

import aws_cdk as cdk
from cdk_nag import AwsSolutionsChecks

from ..synthesis import Blueprint
from .backend import backend
from .data import data
from .intake import intake
from .monitoring import budget, monitoring
from .network import network
from .pages import access_logs, pages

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
    net = network(lasting, stage)
    stored = data(lasting, stage, net)
    queues = intake(lasting, stage)
    logs = access_logs(replaceable)
    served = backend(replaceable, blueprint, net, stored, logs)
    pages(replaceable, stage, logs)
    monitoring(replaceable, stage, {"database": stored.database_metrics, **queues, **served})
    if stage.budget_usd:
        budget(stacks.get("budget", replaceable), stage)
    cdk.Validations.of(app).add_plugins(AwsSolutionsChecks(app))
    app.synth()


if __name__ == "__main__":
    main(Blueprint.model_validate_json(sys.stdin.read()), sys.argv[1])
