"""Runs the checks on a notification channel that do not require sending a message."""

import smtplib
import socket
import ssl
from functools import partial
from typing import NamedTuple
from urllib.request import getproxies, proxy_bypass

from apprise import NotifyBase
from apprise.plugins.email import NotifyEmail

from .smtp_login import Smtp, SmtpOverTls

CONNECT_SECONDS = 5
_OWN_SERVERS = frozenset({"json", "xml", "form", "mmost", "gotify", "rocket", "apprise", "ntfy"})
"""The services whose URL contains a real host name. Most other services put a token in the host position."""


class Probed(NamedTuple):
    """The result of a channel test. If neither field is set, the test found no problem but was inconclusive."""

    failure: str = ""
    proved: bool = False


def probe(service: NotifyBase, schema: str) -> Probed:
    """Test a channel by logging in to its mail server or connecting to its self-hosted service.

    The call blocks, and a failure message never contains secrets.
    """
    if isinstance(service, NotifyEmail):
        return _log_in(service)
    if schema.removesuffix("s") not in _OWN_SERVERS or getattr(service, "mode", "") == "cloud":
        return Probed()
    if getproxies().keys() & {"https" if service.secure else "http", "all"} and not proxy_bypass(service.host):
        return Probed()  # only the proxy may be able to reach it
    address = (service.host.strip("[]"), service.port or (443 if service.secure else 80))
    try:
        socket.create_connection(address, CONNECT_SECONDS).close()
    except (OSError, UnicodeError, OverflowError) as error:
        return _unreached(error)
    return Probed()


def _log_in(mail: NotifyEmail) -> Probed:
    context = ssl.create_default_context()
    if not mail.verify_certificate:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    connect = partial(SmtpOverTls, context=context) if mail.secure_mode == "ssl" else Smtp
    try:
        with connect(mail.smtp_host, mail.port or 0, timeout=CONNECT_SECONDS) as session:
            if mail.secure_mode == "starttls":
                session.starttls(context=context)
            if not (mail.user and mail.password):
                return Probed()
            session.login(mail.user, mail.password)
            return Probed(proved=True)
    except smtplib.SMTPAuthenticationError as error:
        return Probed(f"the mail server rejected the login with {error.smtp_code}; check the user and the password")
    except smtplib.SMTPException as error:
        return Probed(f"the mail server refused the session ({type(error).__name__}); check the URL's port and mode")
    except (OSError, UnicodeError, OverflowError) as error:
        return _unreached(error)


def _unreached(error: Exception) -> Probed:
    cause = getattr(error, "strerror", None) or type(error).__name__
    return Probed(f"its server cannot be reached ({cause}); check the host and the port in its URL")
