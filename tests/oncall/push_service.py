"""A push service on the loopback interface, which also holds the browser's keys and decrypts as RFC 8291 says."""

import hmac
import json
import os
from base64 import urlsafe_b64encode
from contextlib import contextmanager
from dataclasses import dataclass, field

import jwt
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from tests.http_server import QuietHandler, http_server


@dataclass
class PushService:
    url: str = ""
    status: int = 201
    refused_contact: str = ""
    """A VAPID contact that gets 403, as one at a private host name does from Apple."""
    requests: list = field(default_factory=list)
    """The path, the headers and the body of each request."""

    def __post_init__(self):
        self._key, self._auth = ec.generate_private_key(ec.SECP256R1()), os.urandom(16)
        self._public = self._key.public_key().public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)

    def subscription(self, path="/send/secret-of-the-device"):
        keys = {"p256dh": self._public, "auth": self._auth}
        return {"endpoint": self.url + path} | {k: urlsafe_b64encode(v).decode().rstrip("=") for k, v in keys.items()}

    @property
    def messages(self):
        return [json.loads(self._decrypted(body)) for path, _, body in self.requests if path.startswith("/send/")]

    @property
    def contacts(self):
        return [_contact(headers) for path, headers, _ in self.requests if path.startswith("/send/")]

    def status_for(self, headers):
        return 403 if _contact(headers) == self.refused_contact else self.status

    def _decrypted(self, body):
        salt, sender, ciphertext = body[:16], body[21:86], body[86:]
        shared = self._key.exchange(ec.ECDH(), ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), sender))
        secret = _hkdf(self._auth, shared, b"WebPush: info\0" + self._public + sender)
        key, nonce = (_hkdf(salt, secret, b"Content-Encoding: %s\0" % name) for name in (b"aes128gcm", b"nonce"))
        record = AESGCM(key[:16]).decrypt(nonce[:12], ciphertext, None).rstrip(b"\0")
        assert record.endswith(b"\2")
        return record[:-1]


def _contact(headers):
    token = headers["authorization"].removeprefix("vapid t=").partition(",")[0]
    return jwt.decode(token, options={"verify_signature": False})["sub"]


def _hkdf(salt, secret, info):
    return hmac.digest(hmac.digest(salt, secret, "sha256"), info + b"\1", "sha256")


@contextmanager
def push_service():
    """Yield the service. It accepts every request outside /send/, so that it can stand in for other channels too."""
    service = PushService()

    class Handler(QuietHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["content-length"]))
            service.requests.append((self.path, self.headers, body))
            self.send_response(service.status_for(self.headers) if self.path.startswith("/send/") else 200)
            self.send_header("Location", f"{service.url}/elsewhere")
            self.send_header("Content-Length", "0")
            self.end_headers()

    with http_server(Handler) as service.url:
        yield service
