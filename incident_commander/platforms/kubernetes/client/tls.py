"""Builds the TLS settings of a cluster whose certificates are in the clusters file."""

import base64
import secrets
import ssl
from tempfile import NamedTemporaryFile

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes

_PEM = serialization.Encoding.PEM


def decode_certificates(data: str) -> bytes:
    """Return the PEM certificates in a base64 text, and nothing else that it contains. Raises ValueError."""
    try:
        certificates = x509.load_pem_x509_certificates(base64.b64decode(data))
    except ValueError, x509.InvalidVersion:
        raise ValueError("it is not a PEM certificate in base64; copy the whole value from a kubeconfig") from None
    return b"".join(certificate.public_bytes(_PEM) for certificate in certificates)


def decode_private_key(data: str) -> PrivateKeyTypes:
    """Return the private key in a base64 text. Raises ValueError."""
    try:
        return serialization.load_pem_private_key(base64.b64decode(data), password=None)
    except ValueError, TypeError, UnsupportedAlgorithm:
        raise ValueError("it is not an unencrypted PEM key in base64; copy the whole value from a kubeconfig") from None


def add_client_certificate(context: ssl.SSLContext, certificate_data: str, key_data: str) -> None:
    """Make a context present a certificate. Raises ssl.SSLError if the key belongs to another certificate."""
    # Python loads keys only from files. The password stays in memory, so the file is useless even after a crash.
    password = secrets.token_hex(32).encode()
    encryption = serialization.BestAvailableEncryption(password)
    key = decode_private_key(key_data).private_bytes(_PEM, serialization.PrivateFormat.PKCS8, encryption)
    with NamedTemporaryFile() as file:
        file.write(key + decode_certificates(certificate_data))
        file.flush()
        context.load_cert_chain(file.name, password=password)
