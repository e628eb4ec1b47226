"""An account in ministack, and what it can deploy of our templates."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from incident_commander.core.release import RELEASE
from incident_commander.server.deploy.synthesis import Template
from tests.loopback.aws.client import REGION, client_of
from tests.loopback.ministack import ministack
from tests.running import REPOSITORY

EXAMPLE = REPOSITORY / "packaging/stages.toml"
ACCOUNT = "111122223333"
UNSUPPORTED = (
    "AWS::EC2::EIP", "AWS::EC2::NatGateway", "AWS::EC2::FlowLog", "AWS::EC2::SecurityGroupIngress",
    "AWS::EC2::SecurityGroupEgress", "AWS::ApplicationAutoScaling::", "AWS::Budgets::",
)  # fmt: skip


@contextmanager
def only_aws(**variables: str) -> Iterator[None]:
    """An environment with no other AWS settings than these."""
    closed = {"AWS_CONFIG_FILE": os.devnull, "AWS_SHARED_CREDENTIALS_FILE": os.devnull, "BOTO_CONFIG": os.devnull}
    quiet = {"AWS_EC2_METADATA_DISABLED": "true", "CDK_DISABLE_CLI_TELEMETRY": "true", "CDK_NOTICES": "false"}
    with pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            patch.delenv(name)
        for name, value in (closed | quiet | variables).items():
            patch.setenv(name, value)
        yield


@contextmanager
def account(folder: Path, region: str = REGION) -> Iterator[Path]:
    """Start the account with a hosted zone and the image; yields the example's stages with that zone."""
    with (
        only_aws(MINISTACK_ACCOUNT_ID=ACCOUNT),
        ministack(folder / "ministack") as url,
        only_aws(AWS_ENDPOINT_URL=url, AWS_ACCESS_KEY_ID="test", AWS_SECRET_ACCESS_KEY="test", AWS_REGION=region),
    ):
        zone = client("route53").create_hosted_zone(Name="example.com", CallerReference="test")["HostedZone"]["Id"]
        client("ecr").create_repository(repositoryName="incident-commander")
        client("ecr").put_image(repositoryName="incident-commander", imageTag=RELEASE.version, imageManifest="{}")
        file = folder / "stages.toml"
        stages = EXAMPLE.read_text().replace(REGION, region)
        file.write_text(stages.replace("Z0123456789ABCDEFGHIJ", zone.rpartition("/")[2]))
        yield file


def client(service: str, region: str = ""):
    return client_of(service, os.environ["AWS_ENDPOINT_URL"], region or os.environ["AWS_REGION"])


def supported(templates: dict[str, Template]) -> dict[str, Template]:
    """The templates without the resources that ministack does not have. A queue fills a stack that has only those."""

    def kept(resource: Template) -> bool:
        return not resource["Type"].startswith(UNSUPPORTED) and "NatGatewayId" not in resource.get("Properties", {})

    def resources(template: Template) -> Template:
        found = {name: each for name, each in template["Resources"].items() if kept(each)}
        return found or {"Filler": {"Type": "AWS::SQS::Queue"}}

    return {stack: template | {"Resources": resources(template)} for stack, template in templates.items()}


def outputs() -> dict[str, str]:
    stacks = client("cloudformation").describe_stacks()["Stacks"]
    return {each["OutputKey"]: each["OutputValue"] for stack in stacks for each in stack.get("Outputs", ())}
