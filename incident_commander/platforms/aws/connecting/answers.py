"""Reads what an admin has entered: the tag, the region and the ARNs of roles."""

import re

from incident_commander.alerts.queue_messages import STACK_QUEUE_NAME
from incident_commander.core.aws.permission import Where
from incident_commander.core.aws.sdk import AwsAccount
from incident_commander.core.aws.sdk.account import REGION_PATTERN, require_tag_format
from incident_commander.core.aws.stack_roles import format_role_name
from incident_commander.core.entries import NotSaved
from incident_commander.platforms.connecting import FormAnswers

from .options import select_optional_parts

DEFAULT_TAG = "incident-commander=allowed"
_ROLE = re.compile(
    r"arn:(?P<partition>aws[a-z-]*):iam::(?P<account>\d{12}):role/(?P<name>[\w+=,.@/-]{1,512})", re.ASCII
)
_TASK_ROLE = re.compile(r"arn:aws[a-z-]*:iam::\d{12}:role/\w[\w+=.@/*-]*", re.ASCII)
"""It may have wildcards, because the CDK generates names, but it cannot match every role."""
_OWN_ROLE_NAME = re.compile(format_role_name(f"(?P<region>{REGION_PATTERN})", "Read").replace("Read", "(?:Read|Act)"))


def parse_tag(answers: FormAnswers) -> str:
    """Return the tag as KEY=VALUE, or raise NotSaved."""
    key, _, value = (answers.get("tag") or DEFAULT_TAG).partition("=")
    try:
        return require_tag_format(f"{key.strip()}={value.strip()}")
    except ValueError as error:
        raise NotSaved(f"This tag cannot be used: {error}. An example is {DEFAULT_TAG}.") from error


def parse_region(answers: FormAnswers) -> str:
    """Return the region, or an empty string if none was entered. Raises NotSaved if it is not a region's code."""
    region = answers.get("region", "").strip().lower()
    if region and not re.fullmatch(REGION_PATTERN, region, re.ASCII):
        raise NotSaved("This is not the code of an AWS region. Enter one such as eu-west-1.")
    return region


def parse_task_roles(answers: FormAnswers) -> tuple[str, ...]:
    """Return the ARNs of the ECS task roles, which are separated by commas or spaces. Raises NotSaved."""
    roles = tuple(dict.fromkeys(answers.get("task_roles", "").replace(",", " ").split()))
    if roles and not answers.get("act"):
        raise NotSaved("ECS task roles are needed only for fixes. Select the role for fixes, or remove them.")
    for number, role in enumerate(roles, 1):
        if not _TASK_ROLE.fullmatch(role):
            raise NotSaved(
                f"Entry {number} of the ECS task roles is not the ARN of a role. Enter one such as "
                "arn:aws:iam::111122223333:role/shop-task. A name may contain *, but not begin with it."
            )
    return roles


def parse_account(answers: FormAnswers, external_id: str) -> AwsAccount:
    """Return the account of either of the template's roles, or raise NotSaved. Text around the ARN is ignored."""
    role = _ROLE.search(answers.get("role", ""))
    example = f"arn:aws:iam::111122223333:role/{format_role_name('eu-west-1', 'Read')}"
    if role is None:
        raise NotSaved(f"This is not the ARN of a role. Paste the stack's output RoleArn, which looks like {example}.")
    name = _OWN_ROLE_NAME.fullmatch(role["name"].rstrip(",."))
    if name is None:
        raise NotSaved(
            f"The template did not create this role. Paste the stack's output RoleArn, which looks like {example}. "
            "A role of your own belongs in the configuration file."
        )
    region = name["region"]
    if (chosen := parse_region(answers)) not in ("", region):
        raise NotSaved(
            f"This role is for {region}, but you chose {chosen}. Change the option, or deploy the stack there."
        )
    if role["partition"] != Where(region=region).partition:
        raise NotSaved(f"This ARN does not fit the region {region}. Paste the stack's output RoleArn unchanged.")
    prefix = f"arn:{role['partition']}:iam::{role['account']}:role/"
    return AwsAccount(
        id=role["account"],
        region=region,
        role=prefix + format_role_name(region, "Read"),
        external_id=external_id,
        acting_role=prefix + format_role_name(region, "Act") if answers.get("act") else None,
        tag=parse_tag(answers),
        queue=STACK_QUEUE_NAME if answers.get("alarms") else None,
        stack_options=tuple(part.field.name for part in select_optional_parts(answers)),
    )
