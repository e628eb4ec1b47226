"""Logs in to a mail server with a user or password that is not ASCII, which `smtplib` cannot encode."""

import smtplib
from base64 import b64encode

_AUTHENTICATED, _CONTINUE = 235, 334


class Smtp(smtplib.SMTP):
    """An SMTP client that sends its credentials as UTF-8, as RFC 4616 specifies."""

    def login(self, user: str, password: str, *, initial_response_ok: bool = True) -> tuple[int, bytes]:
        """Log in. Raises SMTPAuthenticationError if the server rejects the credentials."""
        if user.isascii() and password.isascii():
            return super().login(user, password, initial_response_ok=initial_response_ok)
        self.ehlo_or_helo_if_needed()
        has_plain = "PLAIN" in self.esmtp_features.get("auth", "").upper().split()
        code, text = self.docmd("AUTH", "PLAIN" if has_plain else "LOGIN")
        for answer in [f"\0{user}\0{password}"] if has_plain else [user, password]:
            if code == _CONTINUE:
                code, text = self.docmd(b64encode(answer.encode()).decode("ascii"))
        if code != _AUTHENTICATED:
            raise smtplib.SMTPAuthenticationError(code, text)
        return code, text


class SmtpOverTls(Smtp, smtplib.SMTP_SSL):
    """The same client for a server that expects TLS from the start."""
