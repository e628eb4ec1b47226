"""Defines the two Systems Manager documents that run the probe, and the IAM permissions for sending them."""

import hashlib
from collections.abc import Iterator, Mapping, Sequence

from incident_commander.core.aws.permission import IamStatement, Where
from incident_commander.core.base import JsonObject

from ..probe.limits import MAX_REQUEST_CHARACTERS
from .client import Mode
from .hosts_file import Ec2Selection

PROBE_PATH = "/usr/local/bin/incident-commander-probe"
DOCUMENT_NAMES: dict[Mode, str] = {"read": "IncidentCommander-ReadHost", "act": "IncidentCommander-ActOnHost"}
MAX_EXECUTION_SECONDS = 30
"""When the agent stops the probe. An action takes no longer, because the probe runs it in the background."""

_DESCRIPTIONS: dict[Mode, str] = {
    "read": "Asks the probe of Incident Commander for the host's state or for log lines.",
    "act": "Asks the probe of Incident Commander for an action that the host's policy file allows.",
}


def document(mode: Mode) -> JsonObject:
    """Return a document's content. Its only parameter cannot contain a character that has a meaning in a shell."""
    request: JsonObject = {
        "type": "String",
        "description": "The request, as JSON in base64.",
        "allowedPattern": "^[A-Za-z0-9+/]+={0,2}$",
        "maxChars": MAX_REQUEST_CHARACTERS,
    }
    inputs: JsonObject = {
        "timeoutSeconds": str(MAX_EXECUTION_SECONDS),
        "runCommand": [f"echo '{{{{ request }}}}' | {PROBE_PATH} {mode}"],
    }
    return {
        "schemaVersion": "2.2",
        "description": _DESCRIPTIONS[mode],
        "parameters": {"request": request},
        "mainSteps": [{"action": "aws:runShellScript", "name": "probe", "inputs": inputs}],
    }


def build_ssm_documents_template() -> JsonObject:
    """Return a CloudFormation template that creates both documents."""
    resources: JsonObject = {
        f"{mode.capitalize()}Document": {
            "Type": "AWS::SSM::Document",
            "Properties": {
                "Name": name,
                "DocumentType": "Command",
                "DocumentFormat": "JSON",
                "TargetType": "/AWS::EC2::Instance",
                "UpdateMethod": "NewVersion",
                "Content": document(mode),
            },
        }
        for mode, name in DOCUMENT_NAMES.items()
    }
    return {"Description": "The documents with which Incident Commander reaches its probe.", "Resources": resources}


def build_probe_statements(selection: Ec2Selection) -> Iterator[IamStatement]:
    """Yield the IAM statements that allow only the probe's documents, and only on the selected instances."""
    where = Where(region=selection.account.region, account=selection.account.id)
    modes: tuple[Mode, ...] = ("read", "act") if selection.act else ("read",)
    return allow_probe_documents(where, selection.tags, modes)


def allow_probe_documents(where: Where, selected: Mapping[str, str], modes: Sequence[Mode]) -> Iterator[IamStatement]:
    """Yield the IAM statements for sending some of the documents to the instances that have the selected tags."""
    prefix = where.fill("arn:{partition}:ssm:{region}:{account}:document/")
    documents = tuple(prefix + DOCUMENT_NAMES[mode] for mode in modes)
    # IAM cannot limit these calls to some resources.
    reads = ("ec2:DescribeInstances", "ssm:GetCommandInvocation", "ssm:ListCommandInvocations")
    yield IamStatement(sid="FindHostsAndReadAnswers", actions=reads)
    yield IamStatement(sid="SendProbeDocuments", actions=("ssm:SendCommand",), resources=documents)
    # Each set of tags needs a statement with an ID of its own.
    tags = sorted(selected.items())
    yield IamStatement(
        sid=f"SendToTaggedHosts{hashlib.sha256(repr(tags).encode()).hexdigest()[:8]}",
        actions=("ssm:SendCommand",),
        resources=(where.fill("arn:{partition}:ec2:{region}:{account}:instance/*"),),
        condition={"StringEquals": {f"ssm:resourceTag/{key}": (value,) for key, value in tags}},
    )
