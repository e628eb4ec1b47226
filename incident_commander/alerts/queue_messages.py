"""Parses SQS messages that contain an EventBridge event, an SNS notification, or an alarm sent by SNS raw message
delivery.
"""

import re
from collections.abc import Collection
from dataclasses import dataclass
from datetime import datetime, timedelta
from urllib.parse import urlsplit

from pydantic import JsonValue

from incident_commander.core.aws.arn import parse_arn
from incident_commander.core.aws.permission import Where
from incident_commander.core.utilities.json_texts import parse_shallow_json

from .parsing.bad_alert import BadAlert, Parsed
from .parsing.other_formats import build_wrong_endpoint_error
from .sources.cloudwatch import Origin, read_alarm_messages
from .sources.eventbridge import is_taken, parse_eventbridge
from .sources.sns import parse_sns
from .sources.sns_text import read_alertmanager_text

QUEUE_PERMISSIONS = ("sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:ChangeMessageVisibility", "sqs:GetQueueAttributes")
"""What the reader of a queue needs."""
STACK_QUEUE_NAME = "IncidentCommander-Alerts"
"""The queue that a connected account's stack creates. Only the stack's rules may send to it."""
MAX_RECEIVES = 5
"""How often our own queues deliver a message before they move it to their dead-letter queue."""
DEAD_LETTER_RETENTION = timedelta(days=14)
"""The longest that SQS allows."""

_DOMAINS = {"aws-cn": "amazonaws.com.cn", "aws-eusc": "amazonaws.eu"}
_OF_AWS = re.compile(r"(?:sqs(?:-fips)?\.)?([a-z]{2,4}(?:-[a-z]+)+-\d)\.(?:queue\.)?amazonaws\.(?:com|com\.cn|eu)")
_PATH = re.compile(r"/(\d{12})/([\w.-]{1,80})")
_EXPECTED = "an EventBridge event, or a CloudWatch alarm that SNS delivered"


class BadQueue(ValueError):
    """Raised when the URL of an SQS queue is invalid. The message quotes the URL and gives a valid example."""


@dataclass(frozen=True, slots=True)
class SqsQueue:
    """An SQS queue, identified by its URL.

    Attributes:
        region: The queue's AWS region. Empty if the URL contains none, in which case the environment's region is used.
        is_of_account: Whether a connected account names the queue. Otherwise, IC_SQS_QUEUE_URLS does.
    """

    url: str
    account: str
    region: str
    name: str
    is_of_account: bool = False

    @property
    def title(self) -> str:
        """The display name of the queue. The queues of connected accounts usually have the same name."""
        return f"SQS {self.name} in {self.account} {self.region}" if self.is_of_account else f"SQS {self.name}"

    @property
    def arn(self) -> str:
        """The queue's ARN. Its region is `*` if that is unknown."""
        where = Where(region=self.region or "*", account=self.account)
        return where.fill("arn:{partition}:sqs:{region}:{account}:{name}", {"name": self.name})

    @classmethod
    def in_account(cls, account: str, region: str, name: str) -> SqsQueue:
        """Return the queue that a connected account names."""
        domain = _DOMAINS.get(Where(region=region).partition, "amazonaws.com")
        return cls(f"https://sqs.{region}.{domain}/{account}/{name}", account, region, name, is_of_account=True)

    @classmethod
    def at(cls, url: str) -> SqsQueue:
        """Create a `SqsQueue` from its URL.

        Raises:
            BadQueue: The URL is not a valid queue URL.
        """
        place = urlsplit(url)
        path = _PATH.fullmatch(place.path)
        if place.scheme not in ("https", "http") or not place.hostname or path is None:
            raise BadQueue(
                f"IC_SQS_QUEUE_URLS has {url!r}; give a queue's URL, such as "
                "https://sqs.eu-west-1.amazonaws.com/111122223333/incidents"
            )
        of_aws = _OF_AWS.fullmatch(place.hostname)
        return cls(url=url, account=path[1], region=of_aws[1] if of_aws else "", name=path[2])


def parse_queued(
    body: str, queue: SqsQueue, sent_at: datetime, received_at: datetime, topics: Collection[str] = ()
) -> Parsed:
    """Parse an SQS message.

    An event that is neither an alert nor a change produces only a note. Such an event indicates that the EventBridge
    rule is too broad.

    Args:
        topics: The SNS topics or accounts that may send messages. If empty, all senders are accepted. Signatures are
            not checked, because the queue's policy controls who can send to it.

    Raises:
        BadAlert: The message has an unknown format, or nothing in it is valid.
    """
    try:
        document: JsonValue = parse_shallow_json(body)
    except ValueError, RecursionError:
        return _parse_text(body, sent_at, received_at)
    if isinstance(document, dict) and "detail-type" in document:
        if not is_taken(document):
            kind = str(document["detail-type"])[:80]
            return Parsed((), notes=(f"an event {kind!r} is neither an alert nor a change here",))
        return parse_eventbridge(document, received_at)
    if isinstance(document, dict) and "TopicArn" in document:
        topic = str(document["TopicArn"])
        if not is_accepted_topic(topic, topics):
            raise BadAlert("TopicArn", topic, "messages from this topic are not accepted", "add it to IC_SNS_TOPICS")
        return parse_sns(document, received_at)
    if isinstance(document, list) or (isinstance(document, dict) and "AlarmName" in document):
        origin = Origin(
            account=queue.account,
            region=queue.region,
            at=min(sent_at, received_at),
            source="sns",
            received_at=received_at,
        )
        return read_alarm_messages(document, origin)
    raise build_wrong_endpoint_error(document, _EXPECTED)


def is_accepted_topic(topic: str, accepted: Collection[str]) -> bool:
    """Return whether an SNS topic or its account is among the accepted ones. If none is listed, all are accepted."""
    account = parse_arn(topic).account if topic.count(":") == 5 else topic
    return not accepted or topic in accepted or account in accepted


def _parse_text(body: str, sent_at: datetime, received_at: datetime) -> Parsed:
    """Read Alertmanager's text from raw message delivery. Any other text may not be from SNS at all."""
    if parsed := read_alertmanager_text(body, sent_at, received_at):
        return parsed
    raise BadAlert("body", body, "this is not JSON", f"send {_EXPECTED}")
