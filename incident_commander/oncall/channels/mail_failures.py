"""Explains why a mail server cannot be used, in words that fit both the form and a URL, and contain no secret."""

import smtplib
import ssl

_LOGIN_REJECTED = "the mail server rejected the login with {code}; check the username and password"
_REPLIES = {
    530: "the mail server requires a login or encryption (530); check the username, password and encryption",
    534: _LOGIN_REJECTED,
    535: _LOGIN_REJECTED,
    538: "the mail server allows a login only with encryption (538); choose STARTTLS or TLS",
}
NO_STARTTLS = "the mail server does not offer STARTTLS on this port; check the port and the encryption"


def explain_smtp_reply(code: int) -> str:
    """Explain an SMTP reply that reports an error."""
    return _REPLIES.get(code, "the mail server answered {code}").format(code=code)


def explain_smtp_session_error(error: Exception) -> str:
    """Explain an error that occurred while connecting, starting encryption or logging in."""
    match error:
        case ssl.SSLCertVerificationError():
            return (
                "the connection cannot be encrypted, because the mail server's certificate is not trusted "
                f"({error.verify_message.rstrip('.')}); check the host, or add its issuer to SSL_CERT_FILE"
            )
        case ssl.SSLError():
            return "the mail server does not accept TLS on this port; check the port and the encryption"
        case smtplib.SMTPAuthenticationError():
            return _LOGIN_REJECTED.format(code=error.smtp_code)
        case smtplib.SMTPResponseException():
            return explain_smtp_reply(error.smtp_code)
        case smtplib.SMTPServerDisconnected():
            return "the mail server closed the connection or did not answer; check the port and the encryption"
        case smtplib.SMTPException():
            return "the mail server offers no supported login; check the encryption, or leave out the user and password"
    cause = getattr(error, "strerror", None) or type(error).__name__
    return f"the mail server could not be reached ({cause}); check the host and the port"
