"""Remembers why the last message through a channel template failed, until one succeeds or the template changes."""

from collections.abc import Collection, Mapping
from datetime import datetime

from pydantic import OnErrorOmit

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import ValueKey

from .channels import Channel
from .phone_health import PhoneFailures


class TemplateFailure(Value):
    """A message that a template's service did not take. The reason contains no secret and no address."""

    reason: str
    at: UtcDatetime


# A damaged entry is left out, because this value is updated while pages are delivered.
_FAILURES = ValueKey("template failures", dict[str, OnErrorOmit[TemplateFailure]])


async def read_template_failures(unit: Unit) -> dict[str, TemplateFailure]:
    """Return the failures by the name of their template."""
    return await unit.values.get(_FAILURES) or {}


def add_late_refusals(
    failures: Mapping[str, TemplateFailure], phones: PhoneFailures, channels: Mapping[str, Channel]
) -> dict[str, TemplateFailure]:
    """Return the last failure of each template, including the messages that Twilio accepted and did not deliver."""
    latest = dict(failures)
    for name, refusal in phones.items():
        template = channels[name].template if name in channels else ""
        if template and not refusal.is_opt_out and (template not in latest or latest[template].at < refusal.at):
            latest[template] = TemplateFailure(reason=refusal.reason, at=refusal.at)
    return latest


async def note_result(unit: Unit, channel: Channel, failure: str, at: datetime) -> None:
    """Store the result of sending on a channel, if it was made from a template. `failure` is empty for a success."""
    if not channel.template:
        return
    if not failure:
        await forget_failures(unit, [channel.template])
        return
    failed = TemplateFailure(reason=failure, at=at)
    await unit.values.put(_FAILURES, {**await read_template_failures(unit), channel.template: failed})


async def forget_failures(unit: Unit, templates: Collection[str]) -> None:
    """Delete the failures of these templates."""
    stored = await read_template_failures(unit)
    if not stored.keys().isdisjoint(templates):
        await unit.values.put(_FAILURES, {name: failure for name, failure in stored.items() if name not in templates})
