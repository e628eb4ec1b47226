"""Links from the pages to the manual."""

import reflex as rx

from ..hosting.config import get_build_backend_url

TOPICS = {
    "contents": "",
    "not paged": "how-to/troubleshooting.html#why-was-nobody-paged",
    "no cause": "how-to/troubleshooting.html#why-is-there-no-root-cause",
    "no action": "how-to/troubleshooting.html#why-did-it-not-act",
    "alerts": "integrations/",
    "senders": "integrations/alert-endpoints.html#who-may-send",
    "alarms": "integrations/aws-alerts.html#sqs",
    "metrics": "integrations/prometheus.html",
    "services": "how-to/setup.html#review-your-services",
    "notifications": "how-to/paging.html",
    "team": "how-to/on-call.html",
    "hosting": "running/hosting.html#behind-a-proxy",
    "deployments": "integrations/deployments.html",
    "systems": "how-to/setup.html#connect-your-systems",
    "fixes": "how-to/policy.html",
    "ai": "integrations/model-endpoints.html",
}
"""The URL of each topic, relative to `/manual/`. A test checks that each page and anchor exists."""


def render_help_link(label: rx.Component | str, topic: str, class_name: str | None = None) -> rx.Component:
    """Render a link to one of `TOPICS`.

    The link opens in a new tab, so the viewer does not lose the current page.
    """
    address = f"{get_build_backend_url()}/manual/{TOPICS[topic]}"
    return rx.el.a(label, href=address, target="_blank", reload_document=True, class_name=class_name)
