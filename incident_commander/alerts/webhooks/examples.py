"""Checks that the examples in a sender file produce the results that the file expects."""

import logging
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime

from pydantic import JsonValue

from incident_commander.core.alert import Alert
from incident_commander.core.base import Fingerprint
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import Location

from ..heartbeats import is_trial
from ..naming.identity import identify_from_labels
from ..parsing.bad_alert import BadAlert
from ..parsing.fields import read_seconds
from ..sources import Post, any_sender
from .conversion import convert_webhook_body, find_missing_sender_fields, recognise_sender
from .sender_file import Expected, Sender, load_built_in_senders, load_senders

_log = logging.getLogger(__name__)


def load_custom_senders(paths: Iterable[FileSource]) -> tuple[Sender, ...]:
    """Load an installation's custom sender files, and log any problems with their examples.

    A failing example does not stop the server, because the file may still parse real alerts correctly.

    Raises:
        SenderFileError: A file is missing or invalid.
    """
    load_built_in_senders()  # now, so that the first alert does not wait for it
    senders = load_senders(paths)
    for problem in check_all_sender_examples(senders):
        _log.warning(problem)
    return senders


def check_all_sender_examples(senders: Sequence[Sender]) -> list[str]:
    """Return the problems with the examples of all senders. The senders are tried in the given order."""
    return [problem for at, sender in enumerate(senders) for problem in check_sender_examples(sender, senders[:at])]


def check_sender_examples(sender: Sender, others: Sequence[Sender] = ()) -> list[str]:
    """Return the problems with a sender's examples. Each message includes the file, the key and the fix.

    Args:
        others: The senders that are tried before this one.
    """
    return [str(sender.file.mistake(*problem)) for problem in _problems(sender, others)]


def example_bodies(sender: Sender) -> Iterator[JsonValue]:
    """Yield the body of each example, with the example's `change` values applied."""
    body: JsonValue = None
    for example in sender.examples:
        body = body if example.body is None else example.body
        body = _merge_json(body, example.change) if example.change else body
        yield body


def _problems(sender: Sender, others: Sequence[Sender]) -> Iterator[tuple[Location, str]]:
    firing: set[Fingerprint] = set()
    accepted: list[JsonValue] = []
    for number, (example, body) in enumerate(zip(sender.examples, example_bodies(sender), strict=True)):
        key = ("examples", number)
        if problem := _not_recognised(sender, body, others):
            yield key, problem
            continue
        try:
            parsed = any_sender.ENDPOINT.read(Post(body, {}, datetime.now(UTC), (sender,)))
        except BadAlert as error:
            yield key, str(error)
            continue
        accepted.append(body)
        own = f"{sender.file.path.name}: "
        yield from ((key, note.removeprefix(own)) for note in parsed.notes if note.startswith(own))
        yield from (((*key, "expect", name), problem) for name, problem in _differences(example.expect, parsed.alerts))
        firing |= {alert.fingerprint for alert in parsed.alerts if alert.status == "firing"}
        if example.expect.status == "resolved" and not firing & {alert.fingerprint for alert in parsed.alerts}:
            yield key, "it does not resolve an earlier firing example, so use only unchanging fields in `alert.id`"
    if accepted and sender.alert.severity is not None and not _finds_severity(sender, accepted):
        remedy = "correct the path, put a fixed word in single quotes, or add an example that has a severity"
        yield ("alert", "severity"), f"it found nothing in any example, so {remedy}"
    expected = {example.expect.status for example in sender.examples}
    for status in ("firing", "resolved") if sender.resolves else ("firing",):
        if status not in expected:
            yield ("examples",), f'there is no {status} example, so add one with `expect.status = "{status}"`'


def _finds_severity(sender: Sender, bodies: Iterable[JsonValue]) -> bool:
    alone = sender.model_copy(update={"default_severity": None, "variants": []})
    return any("severity" in fields for body in bodies for fields in convert_webhook_body(alone, body, []))


def _merge_json(value: JsonValue, change: JsonValue) -> JsonValue:
    if isinstance(value, dict) and isinstance(change, dict):
        return value | {name: _merge_json(value.get(name), each) for name, each in change.items()}
    return change


def _not_recognised(sender: Sender, body: JsonValue, others: Sequence[Sender]) -> str:
    if missing := list(find_missing_sender_fields(sender, body)):
        if isinstance(body, list) and sender.each is None:
            return 'it is a list, so set `each = "@"`'
        return f"it has no {', '.join(missing)}, so list only fields that every body has in `recognise`"
    found = recognise_sender(body, (*others, sender))
    if found is None or found.doubt:
        return f"{found.doubt if found else '`when` is false for it'}, so correct the condition"
    if found.sender is not sender:
        return f"{found.sender.file.path} recognises it first, so add a field to `recognise` in that file"
    return ""


def _differences(expected: Expected, alerts: Sequence[Alert]) -> Iterator[tuple[str, str]]:
    read: dict[str, object] = {"alerts": len(alerts), "status": "ignored", **(_reading(alerts[0]) if alerts else {})}
    wanted = expected.model_dump(exclude_none=True, exclude={"labels"})
    wanted |= {f"labels.{name}": text for name, text in expected.labels.items()}
    if expected.expires_after is not None:
        wanted["expires_after"] = f"{read_seconds(expected.expires_after, '', [])}s"
    for key, value in wanted.items():
        if (found := read.get(key) or type(value)()) != value:
            yield key, f"the body gives {found!r} and not {value!r}, so correct the expression or the example"


def _reading(alert: Alert) -> dict[str, object]:
    about = identify_from_labels(alert.labels)
    return {
        "status": "test" if is_trial(alert) else alert.status,
        "title": alert.name,
        "severity": alert.severity,
        "service": alert.service,
        "environment": about.environment,
        "host": about.node,
        "summary": alert.annotations.get("summary"),
        "url": alert.generator_url,
        "expires_after": alert.expires_after_seconds and f"{alert.expires_after_seconds}s",
        **{f"labels.{name}": text for name, text in alert.labels.items()},
    }
