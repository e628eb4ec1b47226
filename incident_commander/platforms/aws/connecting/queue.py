"""Builds the part of the stack that delivers alarms and changes to a queue, and tests that queue."""

from contextlib import closing

from incident_commander.alerts.queue_messages import DEAD_LETTER_RETENTION, MAX_RECEIVES, STACK_QUEUE_NAME, SqsQueue
from incident_commander.alerts.sources.eventbridge import build_rule_patterns
from incident_commander.alerts.sqs import check_queue_health
from incident_commander.core.aws.permission import Where
from incident_commander.core.aws.sdk import Aws, AwsAccount, AwsError
from incident_commander.core.base import JsonObject
from incident_commander.core.entries import NotSaved
from incident_commander.platforms.connecting import AwsStackPart

from ..permissions import allow_reading_queues
from .roles import LIMITS

ALARMS_LABEL = "Receive alarms and changes"
_QUEUE, _DEAD_LETTERS = "AlertQueue", "DeadLetterQueue"
_ONLY_FROM_AWS: JsonObject = {"source": [{"prefix": "aws."}]}
"""EventBridge refuses such a source in PutEvents, so an application cannot imitate an alarm."""


def build_queue_part(where: Where, installation: str) -> AwsStackPart:
    """Return the rules, the queue and its dead-letter queue.

    Args:
        installation: The name of this server's stage. Its own alarms are left out, because they go straight to people.
    """
    patterns = build_rule_patterns(*([f"incident-commander-{installation}-"] if installation else []))
    redrive: JsonObject = {"deadLetterTargetArn": _get_arn(_DEAD_LETTERS), "maxReceiveCount": MAX_RECEIVES}
    target: JsonObject = {"Id": "queue", "Arn": _get_arn(_QUEUE), "DeadLetterConfig": {"Arn": _get_arn(_DEAD_LETTERS)}}
    resources: JsonObject = {
        _QUEUE: _build_queue({"QueueName": STACK_QUEUE_NAME, "RedrivePolicy": redrive}),
        _DEAD_LETTERS: _build_queue({"MessageRetentionPeriod": int(DEAD_LETTER_RETENTION.total_seconds())}),
    }
    for name, pattern in patterns.items():
        rule: JsonObject = {"EventPattern": _ONLY_FROM_AWS | pattern, "Targets": [target]}
        resources[name] = {"Type": "AWS::Events::Rule", "Properties": rule}
    for queue in (_QUEUE, _DEAD_LETTERS):
        resources[f"{queue}Policy"] = _build_queue_policy(queue, list(patterns))
    arn = where.fill("arn:{partition}:sqs:{region}:{account}:") + STACK_QUEUE_NAME
    return AwsStackPart(resources=resources, reading=allow_reading_queues([arn]))


async def require_queue(account: AwsAccount) -> None:
    """Raise NotSaved if the account names a queue that its role cannot find. No message is received."""
    if account.queue is None:
        return
    with closing(Aws(account.region, LIMITS, account)) as aws:
        try:
            await check_queue_health(SqsQueue.in_account(account.id, account.region, account.queue), aws)
        except AwsError as error:
            raise NotSaved(
                f"The queue {account.queue} cannot be read, so no alarm would arrive. Deploy the latest template, or "
                f'connect the account without "{ALARMS_LABEL}". AWS answered: {error}.'
            ) from error


def _get_arn(logical_id: str) -> JsonObject:
    return {"Fn::GetAtt": [logical_id, "Arn"]}


def _build_queue(properties: JsonObject) -> JsonObject:
    removal: JsonObject = {"DeletionPolicy": "Delete", "UpdateReplacePolicy": "Delete"}
    return {"Type": "AWS::SQS::Queue", **removal, "Properties": {**properties, "SqsManagedSseEnabled": True}}


def _build_queue_policy(queue: str, rules: list[str]) -> JsonObject:
    from_rules: JsonObject = {
        "Effect": "Allow",
        "Principal": {"Service": "events.amazonaws.com"},
        "Action": "sqs:SendMessage",
        "Resource": _get_arn(queue),
        "Condition": {"ArnEquals": {"aws:SourceArn": [_get_arn(rule) for rule in rules]}},
    }
    only_over_tls: JsonObject = {
        "Effect": "Deny",
        "Principal": {"AWS": "*"},
        "Action": "sqs:*",
        "Resource": _get_arn(queue),
        "Condition": {"Bool": {"aws:SecureTransport": "false"}},
    }
    policy: JsonObject = {"Version": "2012-10-17", "Statement": [from_rules, only_over_tls]}
    return {"Type": "AWS::SQS::QueuePolicy", "Properties": {"Queues": [{"Ref": queue}], "PolicyDocument": policy}}
