"""Turns the alert sources of plugins into endpoints. A request that a plugin fails to read still becomes an alert."""

import hashlib
from dataclasses import replace
from datetime import datetime
from functools import partial
from itertools import islice

from pydantic import JsonValue

from incident_commander.core.alert import SEVERITIES, Alert
from incident_commander.core.extensions.contracts import AlertSource, IncomingAlert, InvalidRequest
from incident_commander.core.extensions.loading import list_usable_entry_points, load_plugins
from incident_commander.core.extensions.plugin import Plugin, PluginFailed
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.settings import Settings

from ..parsing.bad_alert import BadAlert, Parsed, TooManyAlerts
from ..parsing.fields import (
    convert_json_to_text,
    read_annotations,
    read_labels,
    read_start_time,
    read_url,
    truncate_alert_text,
)
from ..parsing.labels import compute_fingerprint, find_service_in_labels
from ..parsing.limits import MAX_ALERTS, MAX_LABELS
from ..parsing.lists import read_alerts
from .endpoint import AlertEndpoint, Post

READ_SECONDS = 5.0
"""The time limit for reading a request. Most senders wait ten seconds for the response."""
UNREADABLE = "UnreadableAlert"
_QUOTED_CHARACTERS = 4000


def build_plugin_endpoints(settings: Settings) -> tuple[AlertEndpoint, ...]:
    """Return an endpoint for each enabled alert source, including those that could not be loaded."""
    if settings.switched_off("plugin_options"):
        everything = replace(settings.plugin_choice(), disabled=frozenset())
        return tuple(
            _switched_off_endpoint(entry.name) for entry in list_usable_entry_points("alert_sources", everything)
        )
    return tuple(map(_endpoint, load_plugins("alert_sources", settings)))


def read_plugin_alerts(source: AlertSource, name: str, body: JsonValue, received_at: datetime) -> Parsed:
    """Read a body with a plugin's function, and apply the limits of the built-in endpoints to its alerts."""
    incoming = list(islice(source.read(body), MAX_ALERTS + 1))
    if len(incoming) > MAX_ALERTS:
        problem = f"there are more than {MAX_ALERTS} alerts in one request"
        raise TooManyAlerts("body", body, problem, f"send at most {MAX_ALERTS}")
    return read_alerts(incoming, "alerts", partial(_alert, name, received_at))


def _endpoint(plugin: Plugin) -> AlertEndpoint:
    source = plugin.value if isinstance(plugin.value, AlertSource) else None
    return AlertEndpoint(
        path=f"/api/alerts/{plugin.name}",
        takes=f"alerts from {source.tool if source else plugin.name}",
        about=f"The plugin {plugin.name} of the package {plugin.declared.package} reads the body.",
        bodies={"application/json": {"examples": [source.example]} if source else {}},
        read=partial(_read, plugin, source),
        may_block=True,
    )


def _switched_off_endpoint(name: str) -> AlertEndpoint:
    """Return an endpoint that reads nothing, because it is unknown whether its plugin is meant to be disabled."""

    def refuse(post: Post) -> Parsed:
        raise BadAlert("body", "", f"the plugin {name} is switched off", "correct the settings of the plugins")

    about = "The plugin is switched off, because the settings of the plugins are invalid."
    return AlertEndpoint(path=f"/api/alerts/{name}", takes=f"alerts from {name}", about=about, bodies={}, read=refuse)


def _read(plugin: Plugin, source: AlertSource | None, post: Post) -> Parsed:
    if source is None:
        return _unreadable(plugin, post, plugin.problem)
    read = partial(read_plugin_alerts, source, plugin.name, post.body, post.received_at)
    try:
        return plugin.call(read, READ_SECONDS, expected=(InvalidRequest, TooManyAlerts))
    except InvalidRequest as error:
        remedy = "send a body like the example in /docs"
        raise BadAlert("body", post.body, plugin.without_options(str(error)), remedy) from error
    except PluginFailed as error:
        return _unreadable(plugin, post, str(error))


def _unreadable(plugin: Plugin, post: Post, reason: str) -> Parsed:
    """Return a critical alert about a request that the plugin could not read. The alert quotes the request.

    The alert is critical because the request may have reported an outage.
    """
    text = convert_json_to_text(post.body)
    summary = f"The plugin {plugin.name} could not read a request, which may contain an alert: {reason}"
    quoted = redact_text(truncate_alert_text(text, _QUOTED_CHARACTERS))
    incoming = IncomingAlert(
        name=UNREADABLE,
        severity="critical",
        labels={"plugin": plugin.name, "request": hashlib.sha256(text.encode("utf-8", "replace")).hexdigest()[:12]},
        annotations={"summary": summary, "description": f"The body of the request was: {quoted}"},
    )
    alert = _alert(plugin.name, post.received_at, incoming, "body", []).updated({"resolves": False})
    return Parsed((alert,), notes=(f"The plugin could not read the request, so it was stored as {UNREADABLE}.",))


def _alert(source: str, received_at: datetime, incoming: IncomingAlert, field: str, notes: list[str]) -> Alert:
    if not isinstance(incoming, IncomingAlert):
        raise TypeError(f"`read` returned a {type(incoming).__name__}; it must return IncomingAlert objects")
    if not incoming.name or incoming.severity not in SEVERITIES:
        raise ValueError(f"an alert needs a name and one of the severities {', '.join(SEVERITIES)}")
    named = {"alertname": incoming.name, **({"service": incoming.service} if incoming.service else {})}
    labels = read_labels({**incoming.labels, **named}, f"{field}.labels", MAX_LABELS, notes)
    began = incoming.starts_at.isoformat() if incoming.starts_at else None
    return Alert(
        fingerprint=compute_fingerprint(labels),
        name=labels["alertname"],
        service=find_service_in_labels(labels),
        severity=incoming.severity,
        status="resolved" if incoming.resolved else "firing",
        labels=labels,
        annotations=read_annotations(dict(incoming.annotations), f"{field}.annotations", notes),
        starts_at=read_start_time(began, f"{field}.starts_at", received_at, notes),
        ends_at=received_at if incoming.resolved else None,
        source=source,
        generator_url=read_url(incoming.url, f"{field}.url", notes),
        received_at=received_at,
    )
