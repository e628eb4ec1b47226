"""Runs the CDK app, which needs neither credentials nor the network, and returns its templates."""

import json
import os
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import Any

from incident_commander.core.aws.permission import IamStatement
from incident_commander.core.base import Value
from incident_commander.web.ui.hosting.node import prepare_node_environment

from . import DeployFailed
from .stages import DeploymentStage

Template = dict[str, Any]


class Blueprint(Value):
    """The input of the CDK app: a stage, and the permissions that its settings need."""

    stage: DeploymentStage
    permissions: tuple[IamStatement, ...]


def synthesise_templates(blueprint: Blueprint, folder: Path, cache: Path) -> dict[str, Template]:
    """Write the cloud assembly to `folder`, and return the templates by stack name, in deployment order.

    Raises:
        DeployFailed: CDK is not installed or rejects the stage, or cdk-nag reports a finding.
    """
    if not (find_spec("aws_cdk") and find_spec("cdk_nag")):
        raise DeployFailed("CDK is missing; install incident-commander[deploy], or run `scripts/setup server deploy`")
    # Filling the cache of jsii takes longer than several runs without it.
    variables = {"JSII_RUNTIME_PACKAGE_CACHE": "disabled", "CDK_DISABLE_STACK_TRACE": "1"}
    done = subprocess.run(
        [sys.executable, "-P", "-m", f"{__package__}.stacks", str(folder.resolve())],
        input=blueprint.model_dump_json(),
        env=os.environ | prepare_node_environment(cache) | variables,
        capture_output=True,
        text=True,
    )
    if done.returncode:
        raise DeployFailed(f"{done.stdout}{done.stderr}the stacks could not be synthesised; nothing was changed")
    names = (f"{blueprint.stage.prefix}-{part}" for part in blueprint.stage.stacks)
    return {name: json.loads((folder / f"{name}.template.json").read_bytes()) for name in names}
