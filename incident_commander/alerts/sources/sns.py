"""Parses the requests that SNS posts to a subscribed URL.

Each request is a signed envelope that contains a message or a subscription confirmation.

https://docs.aws.amazon.com/sns/latest/dg/sns-message-and-json-formats.html
"""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from functools import cache
from itertools import chain
from pathlib import Path
from typing import Literal

from pydantic import JsonValue

from incident_commander.core.aws.arn import Arn, parse_arn
from incident_commander.core.utilities.json_texts import parse_shallow_json

from ..parsing.bad_alert import BadAlert, Parsed
from ..parsing.fields import read_object, read_text, read_time
from ..parsing.limits import MAX_ALERTS, MAX_LABEL_CHARACTERS, MAX_MESSAGE_CHARACTERS, MAX_URL_CHARACTERS
from ..parsing.other_formats import build_wrong_endpoint_error
from .cloudwatch import Origin, read_alarm_messages
from .eventbridge import parse_eventbridge
from .sns_text import read_alertmanager_text, read_plain_text

EnvelopeType = Literal["Notification", "SubscriptionConfirmation", "UnsubscribeConfirmation"]
_SIGNED: dict[EnvelopeType, tuple[str, ...]] = {
    "Notification": ("Message", "MessageId", "Subject", "Timestamp", "TopicArn", "Type"),
    "SubscriptionConfirmation": ("Message", "MessageId", "SubscribeURL", "Timestamp", "Token", "TopicArn", "Type"),
    "UnsubscribeConfirmation": ("Message", "MessageId", "SubscribeURL", "Timestamp", "Token", "TopicArn", "Type"),
}
"""The signed fields of each envelope type, in the order in which they appear in the signed text."""
_EXPECTED = "what SNS posts to an HTTP subscription, with `Type`, `TopicArn`, `Message` and `Signature`"
_CONFIGURATION = Path(__file__).with_name("alertmanager_sns.yml")


@dataclass(frozen=True, slots=True)
class SnsEnvelope:
    """An SNS envelope as it was received. Its content must not be trusted until its signature has been verified.

    Attributes:
        signed: The text that the signature covers.
        signature: The signature, in base64.
        subscribe_url: The URL that confirms a subscription. Empty in a notification.
    """

    type: EnvelopeType
    message_id: str
    topic_arn: str
    message: str
    timestamp: datetime
    signed: bytes
    signature_version: str
    signature: str
    signing_cert_url: str
    subscribe_url: str
    subject: str = ""

    @property
    def account(self) -> str:
        """The account of the topic, from its ARN."""
        return _parse_topic_arn(self.topic_arn).account


def read_envelope(body: JsonValue) -> SnsEnvelope:
    """Parse an SNS envelope. If a field that the signature covers is missing, the error identifies that field.

    Raises:
        BadAlert: The body is not an envelope, or one of its fields is missing or invalid.
    """
    if not isinstance(body, dict) or not {"Type", "TopicArn"} & body.keys():
        raise build_wrong_endpoint_error(body, _EXPECTED)
    envelope_type = _type(body.get("Type"))
    texts = {
        name: _signed_text(body.get(name), name)
        for name in _SIGNED[envelope_type]
        if name != "Subject" or body.get("Subject") is not None
    }
    return SnsEnvelope(
        type=envelope_type,
        message_id=texts["MessageId"],
        topic_arn=texts["TopicArn"],
        message=texts["Message"],
        timestamp=read_time(texts["Timestamp"], "Timestamp"),
        signed="".join(f"{name}\n{text}\n" for name, text in texts.items()).encode(),
        signature_version=read_text(body.get("SignatureVersion"), "SignatureVersion", MAX_LABEL_CHARACTERS),
        signature=read_text(body.get("Signature"), "Signature", MAX_LABEL_CHARACTERS),
        signing_cert_url=read_text(body.get("SigningCertURL"), "SigningCertURL", MAX_URL_CHARACTERS),
        subscribe_url=texts.get("SubscribeURL", ""),
        subject=texts.get("Subject", ""),
    )


def read_notification(envelope: SnsEnvelope, received_at: datetime) -> Parsed:
    """Read the content of a notification: CloudWatch alarms, an event that EventBridge sent, or plain text.

    Raises:
        BadAlert: The notification is empty, or is JSON without a valid alarm or event.
    """
    return _parse_inner_message(
        envelope.message, envelope.subject, "Message", envelope.topic_arn, envelope.timestamp, received_at
    )


def parse_sns(body: JsonValue, received_at: datetime) -> Parsed:
    """Parse an SNS notification, or several in Lambda's format (`Records[].Sns`), without verifying their signatures.

    Raises:
        BadAlert: The body has neither format, or nothing in it is valid.
    """
    if isinstance(body, dict) and "Records" in body:
        return _parse_unwrapped_body(body, received_at)
    if not isinstance(body, dict) or "TopicArn" not in body:
        raise build_wrong_endpoint_error(body, _EXPECTED)
    return _parse_unsigned_notification(body, "", received_at)


@cache
def build_alertmanager_sns_config() -> str:
    """Return an Alertmanager configuration for sending alerts to this endpoint through SNS in a supported format."""
    return _CONFIGURATION.read_text("utf-8")


def _parse_unwrapped_body(body: Mapping[str, JsonValue], received_at: datetime) -> Parsed:
    records = body["Records"]
    if not isinstance(records, list) or not 1 <= len(records) <= MAX_ALERTS:
        raise BadAlert("Records", records, f"this is not a list of 1 to {MAX_ALERTS} records", f"send {_EXPECTED}")
    read: list[Parsed] = []
    bad: list[BadAlert] = []
    for index, record in enumerate(records):
        fields = read_object(record, f"Records[{index}]")
        if "Sns" not in fields:
            raise build_wrong_endpoint_error({**body}, _EXPECTED)
        here = f"Records[{index}].Sns"
        try:
            read.append(_parse_unsigned_notification(read_object(fields["Sns"], here), f"{here}.", received_at))
        except BadAlert as error:
            bad.append(error)
    return Parsed(
        tuple(alert for one in read for alert in one.alerts),
        (*(each for one in read for each in one.bad), *bad),
        tuple(change for one in read for change in one.changes),
        tuple(note for one in read for note in one.notes),
        deleted_mute_rules=tuple(chain.from_iterable(one.deleted_mute_rules for one in read)),
    )


def _parse_unsigned_notification(fields: Mapping[str, JsonValue], path: str, received_at: datetime) -> Parsed:
    message = _signed_text(fields.get("Message"), f"{path}Message")
    topic_arn = _signed_text(fields.get("TopicArn"), f"{path}TopicArn")
    timestamp = read_time(fields.get("Timestamp"), f"{path}Timestamp")
    subject = _signed_text(fields.get("Subject") or "", f"{path}Subject")
    return _parse_inner_message(message, subject, f"{path}Message", topic_arn, timestamp, received_at)


def _parse_inner_message(
    message: str, subject: str, field: str, topic_arn: str, published_at: datetime, received_at: datetime
) -> Parsed:
    try:
        document: JsonValue = parse_shallow_json(message)
    except (ValueError, RecursionError) as error:
        if not message.strip():
            raise _not_an_alarm(field, message, "this is empty") from error
        parsed = read_alertmanager_text(message, published_at, received_at)
        return parsed or read_plain_text(message, subject, topic_arn, published_at, received_at)
    if isinstance(document, dict) and "detail-type" in document:
        return parse_eventbridge(document, received_at)
    if not isinstance(document, list) and not (isinstance(document, dict) and "AlarmName" in document):
        raise _not_an_alarm(field, message, "this is JSON, but not a CloudWatch alarm")
    origin = Origin(
        account=_parse_topic_arn(topic_arn).account,
        region=_parse_topic_arn(topic_arn).region,
        at=min(published_at, received_at),
        source="sns",
        received_at=received_at,
    )
    return read_alarm_messages(document, origin)


def _not_an_alarm(field: str, message: str, problem: str) -> BadAlert:
    remedy = (
        "send plain text, or a CloudWatch alarm or an EventBridge event as JSON. In Alertmanager, keep the default "
        f"message, or use this one:\n\n{build_alertmanager_sns_config()}"
    )
    return BadAlert(field, message, problem, remedy)


def _type(value: JsonValue) -> EnvelopeType:
    for known in _SIGNED:
        if value == known:
            return known
    raise BadAlert("Type", value, "this is not a valid SNS message type", f"send one of {', '.join(_SIGNED)}")


def _signed_text(value: JsonValue, field: str) -> str:
    return read_text(value, field, MAX_MESSAGE_CHARACTERS)


def _parse_topic_arn(text: str) -> Arn:
    """Return the parts of `arn:aws:sns:REGION:ACCOUNT:NAME`. They are empty if the text has another number of parts."""
    return parse_arn(text) if text.count(":") == 5 else Arn()
