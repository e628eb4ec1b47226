"""Provides a private certificate authority, and an environment without the machine's own network settings."""

import os
import re
import ssl
from datetime import UTC, datetime
from ipaddress import ip_address

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from incident_commander.core.utilities.network import read_network_defaults


@pytest.fixture
def write_env_file(tmp_path, monkeypatch):
    """Start in an empty folder without network variables. The value is a function that replaces `.env`."""
    for name in [name for name in os.environ if re.search("_proxy$|^SSL_CERT|_CA_(BUNDLE|CERTS)$", name, re.I)]:
        monkeypatch.delenv(name)
    monkeypatch.chdir(tmp_path)

    def write(**variables):
        (tmp_path / ".env").write_text("".join(f"{name}={value}\n" for name, value in variables.items()))
        read_network_defaults.cache_clear()

    write()
    yield write
    read_network_defaults.cache_clear()


def create_authority(file, states_key_usage=True):
    """Write an authority's certificate to `file`, and return the context of a server that it certifies as 127.0.0.1."""
    key, server_key = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
    name, server_name = (x509.Name.from_rfc4514_string(f"CN={text}") for text in (file.stem, "server"))
    validity = [datetime(year, 1, 1, tzinfo=UTC) for year in (2000, 2100)]  # OpenSSL always reads the real clock.
    authority = (
        x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number(), *validity)
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )
    if states_key_usage:  # It only signs certificates.
        authority = authority.add_extension(x509.KeyUsage(*[False] * 5, True, *[False] * 3), critical=True)
    server = (
        x509.CertificateBuilder(name, server_name, server_key.public_key(), 2, *validity)
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ip_address("127.0.0.1"))]), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    file.write_bytes(authority.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM))
    chain = file.with_suffix(".server")
    secret = server_key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    chain.write_bytes(server.public_bytes(Encoding.PEM) + secret)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(chain)
    return context
