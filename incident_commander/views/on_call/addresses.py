"""Describes people's phone numbers and email addresses, and the providers through which they are paged."""

from collections.abc import Mapping
from typing import Literal

from ...domain.base import Value
from ...paging.channels.addresses import Method
from ...paging.personal.connecting import provider_templates
from ...paging.personal.providers import METHODS, MailServer, Provider, TwilioSender
from ...paging.personal.templates import Template, senders_of
from ...paging.routes.directory import Directory, PagedAddress, Recipient
from ...paging.tested_addresses import LastTest, TestedAddresses

METHOD_LABELS: Mapping[Method, str] = {"sms": "Text", "call": "Call", "email": "Email"}
_TITLES: Mapping[Provider, str] = {"twilio": "Twilio", "mail": "Mail server"}
_PURPOSES: Mapping[Provider, str] = {"twilio": "It sends texts and makes calls.", "mail": "It sends email."}
_RESULTS: Mapping[LastTest, str] = {
    "accepted": "Accepted a test page",
    "failed": "The last test page failed",
    "never": "Never tested",
}


class AddressRow(Value):
    """One of a person's addresses. Only an admin's `label` contains the address itself."""

    label: str
    status: str
    state: Literal["accepted", "failed", "never", "skipped"]


class ProviderRow(Value):
    """Twilio or the mail server.

    Attributes:
        is_needed: Whether addresses are skipped until it is connected.
        settings: The values that prefill its form. The secret is always empty.
    """

    provider: Provider
    title: str
    status: str
    is_connected: bool
    is_needed: bool
    settings: dict[str, str]


def address_rows(recipient: Recipient, tested: TestedAddresses, *, is_admin: bool) -> list[AddressRow]:
    """Return a person's addresses in the order in which they are paged, with the result of their last test page."""
    return [_address_row(each, tested, is_admin=is_admin) for each in recipient.addresses]


def provider_rows(templates: Mapping[str, Template], directory: Directory) -> list[ProviderRow]:
    """Return Twilio and the mail server, for admins."""
    missing = {method for each in directory.named.values() for method in each.unconnected}
    rows = []
    for provider, methods in METHODS.items():
        own = next(iter(provider_templates(templates, provider).values()), None)
        settings = _twilio_settings(own) if provider == "twilio" else _mail_settings(own)
        sender = settings.get("number") or settings.get("sender")
        status = f"Connected. It sends from {sender}." if own else f"Not connected. {_PURPOSES[provider]}"
        rows.append(
            ProviderRow(
                provider=provider,
                title=_TITLES[provider],
                status=" ".join((status, *_other_templates(templates, provider))),
                is_connected=own is not None,
                is_needed=not missing.isdisjoint(methods),
                settings=settings | {"test_to": ""},
            )
        )
    return rows


def _address_row(paged: PagedAddress, tested: TestedAddresses, *, is_admin: bool) -> AddressRow:
    label = METHOD_LABELS[paged.address.method]
    if paged.is_personal:
        label += " (from their account)"
    elif is_admin:
        label += f" {paged.address.recipient}"
    if not paged.is_connected:
        return AddressRow(label=label, status="Not connected", state="skipped")
    result = tested.last_test(paged.address)
    return AddressRow(label=label, status=_RESULTS[result], state=result)


def _twilio_settings(template: Template | None) -> dict[str, str]:
    account = TwilioSender.of(template) if template else TwilioSender()
    return {"sid": account.sid, "token": "", "number": account.number}


def _mail_settings(template: Template | None) -> dict[str, str]:
    server = MailServer.of(template) if template else MailServer()
    shown = ("host", "port", "encryption", "user", "sender")
    return {name: getattr(server, name) for name in shown} | {"password": ""}


def _other_templates(templates: Mapping[str, Template], provider: Provider) -> list[str]:
    """Return a sentence for each of a provider's methods that a template for another service handles."""
    return [
        f"{METHOD_LABELS[method]}s use the channel template {template.name}."
        for method, template in senders_of(templates.values()).items()
        if method in METHODS[provider] and not template.has_form
    ]
