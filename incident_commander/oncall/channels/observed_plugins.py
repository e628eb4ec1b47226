"""Makes one Apprise plugin object send through the observed clients, without changing Apprise or any other object.

Apprise has no hook for responses: a plugin calls the `requests` or `smtplib` that its module imports. The object
therefore gets a subclass with copies of its methods, in which those names mean the observed clients.
"""
# ruff: noqa: ANN401 - the override passes its arguments on

from functools import cache
from types import FunctionType
from typing import Any

from apprise import NotifyBase
from apprise.plugins.email.smtp import AppriseSMTPController
from apprise.plugins.fcm import NotifyFCM

from .answers import note_request, observed_requests, observed_smtplib, trusting_ssl


def instrument_apprise_plugin(plugin: NotifyBase) -> None:
    """Make a plugin report its requests and their answers to `observe_delivery`."""
    helpers = [plugin.oauth] if isinstance(plugin, NotifyFCM) else []  # no other plugin's helper sends requests
    for sender in (plugin, *helpers):
        original: type = type(sender)
        sender.__class__ = _observed_class(original)


class _AnyProtocol(NotifyBase):
    """Notes that a message was sent with any protocol, such as MQTT. Plugins call `throttle` before network I/O."""

    def throttle(self, *arguments: Any, **options: Any) -> None:
        note_request()
        super().throttle(*arguments, **options)  # type: ignore[no-untyped-call]


@cache
def _observed_class(original: type) -> type:
    """Return a subclass that uses the observed clients. So do its bases, which a method may call through `super()`."""
    if original is NotifyBase:
        return _AnyProtocol
    bases = [_observed_class(each) for each in original.__bases__ if NotifyBase in each.__mro__]
    copies = {name: copy for name, member in vars(original).items() if (copy := _observed_member(member))}
    # Some plugins compute their pause in a read-only property, which would keep a channel from setting it.
    attributes = {"__module__": original.__module__, **copies, "request_rate_per_sec": 0.0}
    return type(original.__name__, (original, *bases), attributes)


def _observed_member(member: object) -> FunctionType | property | None:
    """Return a copy of a method or property that uses the observed clients, or None if its module imports no client."""
    if isinstance(member, property):
        getter = _observed_member(member.fget)
        return member.getter(getter) if isinstance(getter, FunctionType) else None
    if not isinstance(member, FunctionType) or not (clients := _clients_for(member)):
        return None
    copy = FunctionType(member.__code__, member.__globals__ | clients, None, member.__defaults__, member.__closure__)
    copy.__kwdefaults__ = member.__kwdefaults__
    return copy


def _clients_for(function: FunctionType) -> dict[str, object]:
    clients: dict[str, object] = {"requests": observed_requests, "smtplib": observed_smtplib, "ssl": trusting_ssl}
    if AppriseSMTPController.__name__ in function.__code__.co_names:
        clients[AppriseSMTPController.__name__] = _observed_class(AppriseSMTPController)
    return {name: client for name, client in clients.items() if name in function.__globals__}
