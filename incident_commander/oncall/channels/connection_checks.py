"""Runs the checks on a notification channel that do not require sending a message."""

import socket
import ssl
from contextlib import closing, suppress
from functools import partial
from typing import NamedTuple

from apprise import NotifyBase
from apprise.plugins.email import NotifyEmail

from incident_commander.core.utilities.network import create_trusting_context, find_proxy

from .mail_failures import NO_STARTTLS, explain_smtp_session_error
from .smtp_login import Smtp, SmtpOverTls
from .twilio import build_twilio_line
from .twilio_api import check_account

CONNECT_SECONDS = 5
_OWN_SERVERS = frozenset({"json", "xml", "form", "mmost", "gotify", "rocket", "apprise", "ntfy"})
"""The services whose URL contains a real host name. Most other services put a token in the host position."""


class ConnectionCheck(NamedTuple):
    """The result of a channel test. If neither field is set, the test found no problem but was inconclusive."""

    failure: str = ""
    proved: bool = False


def check_channel_connection(service: NotifyBase, schema: str) -> ConnectionCheck:
    """Test a channel by logging in to its mail server or to Twilio, or by connecting to its self-hosted service.

    The call blocks, and a failure message never contains secrets.
    """
    if isinstance(service, NotifyEmail):
        return _log_in(service)
    if (line := build_twilio_line(service)) and line.account:  # most API keys may not read the account
        return ConnectionCheck(check_account(line.login))  # a working account does not prove that its texts arrive
    if schema.removesuffix("s") not in _OWN_SERVERS or getattr(service, "mode", "") == "cloud":
        return ConnectionCheck()
    scheme, port = ("https", service.port or 443) if service.secure else ("http", service.port or 80)
    try:
        if not find_proxy(f"{scheme}://{service.host}:{port}"):  # Only the proxy may be able to reach it.
            socket.create_connection((service.host.strip("[]"), port), CONNECT_SECONDS).close()
    except (OSError, ValueError, OverflowError) as error:
        return _describe_connection_error(error)
    return ConnectionCheck()


def _log_in(mail: NotifyEmail) -> ConnectionCheck:
    context = create_trusting_context()
    if not mail.verify_certificate:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    connect = partial(SmtpOverTls, context=context) if mail.secure_mode == "ssl" else Smtp
    try:
        with closing(connect(mail.smtp_host, mail.port or 0, timeout=CONNECT_SECONDS)) as session:
            session.ehlo_or_helo_if_needed()
            if mail.secure_mode == "starttls":
                if not session.has_extn("starttls"):
                    return ConnectionCheck(NO_STARTTLS)
                session.starttls(context=context)
            try:
                if mail.user and mail.password:
                    session.login(mail.user, mail.password)
            finally:
                with suppress(OSError):  # the answer to QUIT says nothing about whether mail can be sent
                    session.quit()
    except (OSError, UnicodeError, OverflowError) as error:
        return ConnectionCheck(explain_smtp_session_error(error))
    return ConnectionCheck(proved=bool(mail.user and mail.password))


def _describe_connection_error(error: Exception) -> ConnectionCheck:
    cause = getattr(error, "strerror", None) or type(error).__name__
    return ConnectionCheck(f"its server cannot be reached ({cause}); check the host and the port in its URL")
