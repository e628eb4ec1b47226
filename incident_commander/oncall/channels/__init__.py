"""Notifies people through the configured channels, and reports a delivery only if the channel accepted the message."""

from .apprise_notifier import AppriseNotifier
from .channel import BadChannel, Channel, Message, create_channels
from .slack import BadSlack, Slack, SlackOverHttps, SlackRefused

__all__ = [
    "AppriseNotifier",
    "BadChannel",
    "BadSlack",
    "Channel",
    "Message",
    "Slack",
    "SlackOverHttps",
    "SlackRefused",
    "create_channels",
]
