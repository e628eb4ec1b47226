"""Describes people's phone numbers and email addresses, and the providers through which they are paged."""

from collections.abc import Mapping
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.texts.messages import format_as_sentence
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.oncall.channels.addresses import Method
from incident_commander.oncall.personal.connecting import select_provider_templates
from incident_commander.oncall.personal.providers import METHODS, MailServer, Provider, TwilioSender
from incident_commander.oncall.personal.templates import ChannelTemplate, select_paging_templates
from incident_commander.oncall.phone_health import NO_FAILURES, PhoneFailures
from incident_commander.oncall.routes.directory import Directory, PagedAddress, Recipient
from incident_commander.oncall.template_failures import TemplateFailure
from incident_commander.oncall.tested_addresses import TestedAddresses

METHOD_LABELS: Mapping[Method, str] = {"sms": "Text", "call": "Call", "email": "Email"}
_TITLES: Mapping[Provider, str] = {"twilio": "Twilio", "mail": "Mail server"}
_PURPOSES: Mapping[Provider, str] = {"twilio": "It sends texts and makes calls.", "mail": "It sends email."}
_RESULTS = {
    "sent": "Test page sent",
    "failed": "Test page failed. {reason}.",
    "confirmed": "Confirmed by the person",
}


class AddressRow(Value):
    """One of a person's addresses. Only an admin's `label` contains the address itself."""

    label: str
    status: str
    state: Literal["sent", "failed", "confirmed", "never", "skipped"]


class ProviderRow(Value):
    """Twilio or the mail server.

    Attributes:
        problem: Why its last message failed. It is empty if that message was sent.
        is_needed: Whether addresses are skipped until it is connected.
        settings: The values that prefill its form. The secret is always empty.
    """

    provider: Provider
    title: str
    status: str
    problem: str
    is_connected: bool
    is_needed: bool
    settings: dict[str, str]


def build_address_rows(
    recipient: Recipient, tested: TestedAddresses, phones: PhoneFailures = NO_FAILURES, *, is_admin: bool
) -> list[AddressRow]:
    """Return a person's addresses in the order in which they are paged, with the result of their last test page."""
    rows = [_address_row(paged, tested, phones, is_admin=is_admin) for paged in recipient.distinct_addresses]
    for method in recipient.needs_number:
        rows.append(AddressRow(label=METHOD_LABELS[method], status="Number needed", state="skipped"))
    return rows


def build_provider_rows(
    templates: Mapping[str, ChannelTemplate], directory: Directory, failures: Mapping[str, TemplateFailure]
) -> list[ProviderRow]:
    """Return Twilio and the mail server, for admins."""
    missing = {method for each in directory.by_name.values() for method in each.unconnected}
    rows = []
    for provider, methods in METHODS.items():
        by_method = select_provider_templates(templates, provider)
        own, problem = next(iter(by_method.values()), None), _last_failure(by_method, failures)
        settings = _twilio_settings(own) if provider == "twilio" else _mail_settings(own)
        sender = settings.get("number") or settings.get("sender")
        saved = f"It is set up to send from {sender}." if problem else f"Connected. It sends from {sender}."
        status = saved if own else f"Not connected. {_PURPOSES[provider]}"
        rows.append(
            ProviderRow(
                provider=provider,
                title=_TITLES[provider],
                status=" ".join((status, *_other_templates(templates, provider))),
                problem=problem,
                is_connected=own is not None,
                is_needed=not missing.isdisjoint(methods),
                settings=settings | {"test_to": ""},
            )
        )
    return rows


def _address_row(paged: PagedAddress, tested: TestedAddresses, phones: PhoneFailures, *, is_admin: bool) -> AddressRow:
    label = METHOD_LABELS[paged.address.method]
    if paged.is_personal:
        label += " (from their account)"
    elif is_admin:
        label += f" {paged.address.recipient}"
    if not paged.is_connected:
        return AddressRow(label=label, status="Not connected", state="skipped")
    test, failure = tested.last_test(paged.address), phones.get(paged.channel)
    if failure and not (test and test.reason == failure.reason):
        return AddressRow(label=label, status=format_as_sentence(failure.reason), state="failed")
    if test is None:
        return AddressRow(label=label, status="Never tested", state="never")
    if test.is_delivered:
        return AddressRow(label=label, status="Test page delivered", state="sent")
    reason = test.reason[:1].upper() + test.reason[1:]
    return AddressRow(label=label, status=_RESULTS[test.state].format(reason=reason), state=test.state)


def _last_failure(templates: Mapping[Method, ChannelTemplate], failures: Mapping[str, TemplateFailure]) -> str:
    failed = {method: failures[each.name] for method, each in templates.items() if each.name in failures}
    if not failed:
        return ""
    method, last = max(failed.items(), key=lambda each: each[1].at)
    return (
        f"The last {METHOD_LABELS[method].lower()} failed on "
        f"{format_local_time(last.at, '%d %b at %H:%M')}: {last.reason}."
    )


def _twilio_settings(template: ChannelTemplate | None) -> dict[str, str]:
    account = TwilioSender.of(template) if template else TwilioSender()
    return {"sid": account.sid, "token": "", "number": account.number}


def _mail_settings(template: ChannelTemplate | None) -> dict[str, str]:
    server = MailServer.of(template) if template else MailServer()
    shown = ("host", "port", "encryption", "user", "sender")
    return {name: getattr(server, name) for name in shown} | {"password": ""}


def _other_templates(templates: Mapping[str, ChannelTemplate], provider: Provider) -> list[str]:
    """Return a sentence for each of a provider's methods that a template for another service handles."""
    return [
        f"{METHOD_LABELS[method]}s use the channel template {template.name}."
        for method, template in select_paging_templates(templates.values()).items()
        if method in METHODS[provider] and not template.has_form
    ]
