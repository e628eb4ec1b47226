"""A mock of Twilio's API and of the phones behind it. Twilio's own library signs its callbacks.

The mock is an HTTPS proxy that answers for `api.twilio.com` itself, and refuses every other host. Give its
`environment` to a server in another process, or call `use(monkeypatch)` for this one.

Replies need a public URL, so set `IC_PUBLIC_URL=https://ic.example`. `reply`, `press` and `report` return a signed
request to that URL, which `deliver` sends to the server's real address.
"""

import json
import re
import secrets
import ssl
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit
from xml.etree import ElementTree

import httpx
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from twilio.request_validator import RequestValidator

from . import http_client
from .http_server import QuietHandler, http_server

HOST = "api.twilio.com"
SID, TOKEN, NUMBER = "AC" + "a" * 32, "b" * 32, "+14155550100"
PUBLIC_URL = "https://ic.example"
_MAX_CHARACTERS = {"Body": 1600, "Twiml": 4000}


def twilio_url(number, options="", sid=SID, token=TOKEN):
    return f"twilio://{sid}:{token}@{NUMBER}/{number}{options}"


def signed(url, fields, token=TOKEN):
    """Return a request as Twilio makes it."""
    fields = {"AccountSid": SID, "ApiVersion": "2010-04-01", **fields}
    signature = RequestValidator(token).compute_signature(url, fields)
    return httpx.Request("POST", url, data=fields, headers={"X-Twilio-Signature": signature})


def reply(number, body, public_url=PUBLIC_URL, token=TOKEN, **fields):
    """Return the request for a text message from a phone."""
    sent = {"MessageSid": f"SM{secrets.token_hex(16)}", "From": number, "To": NUMBER, "Body": body, "FromCity": ""}
    return signed(f"{public_url}/api/twilio/texts", sent | fields, token)


def deliver(request, address):
    """Send a signed request to a server's real address, and return what the person reads or hears."""
    headers = {name: request.headers[name] for name in ("X-Twilio-Signature", "Content-Type")}
    response = http_client.post(address + urlsplit(str(request.url)).path, content=request.content, headers=headers)
    return words_of(response.raise_for_status().text)


def words_of(twiml):
    return " ".join(ElementTree.fromstring(twiml).itertext())


@dataclass(frozen=True)
class Sent:
    """A text message or a call that Twilio has accepted, with the fields of the request."""

    fields: dict[str, str]
    sid: str = field(default_factory=lambda: secrets.token_hex(16))

    @property
    def to(self):
        return self.fields["To"]

    @property
    def is_call(self):
        return "Twiml" in self.fields

    @property
    def words(self):
        return words_of(self.fields["Twiml"]) if self.is_call else self.fields["Body"]

    @property
    def code(self):
        return re.findall(r"Reply (\d+) to acknowledge", self.words)[-1]

    def press(self, key):
        gather = ElementTree.fromstring(self.fields["Twiml"]).find("Gather")
        return signed(gather.get("action"), self._about("in-progress") | {"Digits": key})

    def report(self, status, **fields):
        return signed(self.fields["StatusCallback"], self._about(status) | fields)

    def _about(self, status):
        kind, prefix = ("Call", "CA") if self.is_call else ("Message", "SM")
        return {f"{kind}Sid": prefix + self.sid, f"{kind}Status": status, "From": self.fields["From"], "To": self.to}


class Twilio:
    """Accepts the requests of the account `SID`.

    Attributes:
        sent: The messages and calls that were accepted.
        before_answer: Called with each of them before Twilio answers. If it returns a status, the request fails.
        opted_out: The numbers to which texts are refused.
        account: The status and the type of the account.
        outcome: Returns the fields with which a message or a call is described when its status is requested.
    """

    def __init__(self):
        self.sent = []
        self.token = TOKEN
        self.environment = {}
        self.before_answer = lambda _: None
        self.opted_out = set()
        self.account = {"status": "active", "type": "Full"}
        self.outcome = lambda sent: {"status": "completed" if sent.is_call else "delivered", "error_code": None}

    def use(self, monkeypatch):
        for name, value in self.environment.items():
            monkeypatch.setenv(name, value)

    def answer(self, method, path, authorization, fields):
        if authorization != "Basic " + b64encode(f"{SID}:{self.token}".encode()).decode():
            return 401, {"code": 20003, "message": "Authenticate", "status": 401}
        if (method, path) == ("GET", f"/2010-04-01/Accounts/{SID}.json"):
            return 200, {"sid": SID, **self.account}
        if method == "GET" and (found := [sent for sent in self.sent if path.endswith(f"{sent.sid}.json")]):
            return 200, self.outcome(found[0])
        if method != "POST" or not re.fullmatch(rf"/2010-04-01/Accounts/{SID}/(Messages|Calls)\.json", path):
            return 404, {"code": 20404, "message": "The requested resource was not found", "status": 404}
        content = "Twiml" if path.endswith("Calls.json") else "Body"
        if not fields.keys() >= {"To", "From", content} or len(fields[content]) > _MAX_CHARACTERS[content]:
            return 400, {"message": "A parameter is missing or too long", "status": 400}
        sent = Sent(fields)
        if sent.to in self.opted_out and not sent.is_call:
            return 400, {"code": 21610, "message": f"{sent.to} has unsubscribed", "status": 400}
        if status := self.before_answer(sent):
            return status, {"message": "The request was refused", "status": status}
        self.sent.append(sent)
        return 201, {"sid": ("CA" if sent.is_call else "SM") + sent.sid, "status": "queued", "to": sent.to}


@contextmanager
def mock_twilio(folder: Path) -> Iterator[Twilio]:
    """Run the mock until the block ends. Its certificate is stored in `folder`."""
    twilio, certificate = Twilio(), _certificate(folder)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate)

    class Api(QuietHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
            status, answer = twilio.answer(
                self.command, self.path, self.headers["Authorization"], dict(parse_qsl(body))
            )
            content = json.dumps(answer).encode()
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(content)))
            self.end_headers()
            self.wfile.write(content)

        def do_GET(self):
            self.do_POST()

    class Proxy(QuietHandler):
        def do_CONNECT(self):
            if self.path != f"{HOST}:443":
                self.send_error(403)
                return
            self.send_response(200)
            self.end_headers()
            with tls.wrap_socket(self.connection, server_side=True) as connection:
                Api(connection, self.client_address, self.server)

    with http_server(Proxy) as address:
        twilio.environment = {
            **dict.fromkeys(("https_proxy", "HTTPS_PROXY"), address),
            **dict.fromkeys(("no_proxy", "NO_PROXY"), "127.0.0.1,localhost"),
            **dict.fromkeys(("REQUESTS_CA_BUNDLE", "SSL_CERT_FILE"), str(certificate)),
        }
        yield twilio


def _certificate(folder):
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, HOST)])
    validity = [datetime(year, 1, 1, tzinfo=UTC) for year in (2000, 2100)]  # OpenSSL always reads the real clock.
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), 1, *validity)
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(HOST)]), critical=False)
        .sign(key, hashes.SHA256())
    )
    pem = serialization.Encoding.PEM
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    path = folder / "twilio.pem"
    path.write_bytes(certificate.public_bytes(pem) + private)
    return path
