"""Makes the requests about an earlier message that Apprise lacks, such as closing an alert by its alias."""

from collections.abc import Callable
from functools import partial
from hashlib import sha256
from urllib.parse import quote

import requests
from apprise import NotifyBase
from apprise.plugins.jira import JIRA_API_LOOKUP, NotifyJira
from apprise.plugins.opsgenie import OPSGENIE_API_LOOKUP, NotifyOpsgenie
from apprise.plugins.pagerduty import PAGERDUTY_API_LOOKUP, NotifyPagerDuty
from apprise.plugins.pushover import NotifyPushover

from .answers import observed_requests
from .message import Message


def build_followup_request(service: NotifyBase, message: Message) -> Callable[[], requests.Response] | None:
    """Return a function that sends a message's request, or None if Apprise can send the message itself."""
    post = partial(observed_requests.post, timeout=service.request_timeout, verify=service.verify_certificate)
    if message.acknowledging and isinstance(service, NotifyPagerDuty):
        event = {"routing_key": service.integration_key, "event_action": "acknowledge", "dedup_key": message.key}
        return partial(post, PAGERDUTY_API_LOOKUP[service.region_name], json=event)
    if message.acknowledging and isinstance(service, NotifyPushover):
        url = service.notify_url.replace(
            "messages.json", f"receipts/cancel_by_tag/{compute_pushover_tag(service, message)}.json"
        )
        return partial(post, url, data={"token": service.token})
    if message.ending and message.key and isinstance(service, NotifyOpsgenie | NotifyJira):
        alerts = (JIRA_API_LOOKUP if isinstance(service, NotifyJira) else OPSGENIE_API_LOOKUP)[str(service.region_name)]
        return partial(
            post,
            f"{alerts}/{quote(service.alias or message.key, safe='')}/close?identifierType=alias",
            headers={"Authorization": f"GenieKey {service.apikey}"},
            json={"source": "Incident Commander", "note": message.body},
        )
    return None


def compute_pushover_tag(service: NotifyPushover, message: Message) -> str:
    """Return the tag that cancels the repeats of a page. People who share an application token get different tags."""
    return f"{quote(message.key, safe='')}-{sha256(service.user_key.encode()).hexdigest()[:8]}"
