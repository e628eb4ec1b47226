"""Collects the expiry and the issuer of the certificates that services use."""

from __future__ import annotations

import base64
import calendar
import glob
import os
import re
import time
from collections import defaultdict
from contextlib import suppress
from itertools import product
from typing import NamedTuple

from ..history import Sample
from ..limits import MAX_CERTIFICATES, MAX_TIME, Json, limit_fairly
from ..managers.mounts import find_host_path, get_mounts
from ..system import PRIVATE_KEY_MARK, expand_patterns, matches_pattern, open_safely, require_trusted
from ..versions import CERTIFICATE_NAMES
from .files import find_file_services

TRUST_STORES = ("*/ca-certificates.crt", "*/ca-bundle*", "*-ca-bundle.pem")
SYSTEM_CERTIFICATE_FOLDERS = ("/etc/ssl", "/etc/ssl/certs", "/etc/pki/tls", "/etc/pki/tls/certs", "/etc/pki/ca-trust*")
PACKAGE_FILES = ("/usr/share/*", "/usr/lib*")
OTHER_PEM_NAMES = ("*key*", "*priv*", "dh*", "*dhparam*", "ffdhe*", "*crl*", "*pub*")
ISSUER_ATTRIBUTES = (b"\x55\x04\x0a", b"\x55\x04\x03")
"""The object identifiers of an issuer's organization and common name."""
UNWATCHED_CERTIFICATE = "Add its folder to `watch`."
GUARDED_CERTIFICATE = (
    "It does not read a file that begins with a private key, is in a folder for private keys, or has a hard link."
)
INVALID_CERTIFICATE = "The file has no certificate in the PEM format."
MAX_ISSUER_CHARACTERS = 130
MAX_NAMED_CERTIFICATES = 3
MAX_CHAIN_LINES = 400
"""How many lines of a file are read. A certificate has about 30, and a chain rarely has more than four."""


class _Certificate(NamedTuple):
    """`issuer` and `subject` are encoded, so that they can be compared exactly."""

    expires_at: int
    issuer: bytes
    subject: bytes
    issuer_name: str
    subject_name: str


def collect_certificates(sample: Sample) -> None:
    """Read each certificate that a service's configuration refers to. One that may not be read is a problem."""
    users = _find_certificate_users(sample)
    known = {certificate["path"]: certificate for certificate in sample.state.get("certificates", [])}
    sample.warn_of_limit(len(users), MAX_CERTIFICATES, "certificates")
    certificates, unread = [], defaultdict(list)
    for name in limit_fairly(list(users), lambda name: min(users[name]), MAX_CERTIFICATES):
        real = os.path.realpath(name)
        version, certificate = sample.part("files").get(real), known.get(name, {})
        if version and (certificate.get("version") != version["id"] or "expiring_issuer" not in certificate):
            certificate = {"path": name, "version": version["id"], **_read_certificate(real)}
        if version:
            certificates.append(
                {**certificate, "services": sorted(users[name]), "has_certbot": bool(find_certbot_renewal(name))}
            )
        reason = certificate.get("unread") if version else UNWATCHED_CERTIFICATE
        if reason and not _is_other_pem_file(name):
            unread[reason].append(name)
    sample.state["certificates"] = certificates
    for reason, names in unread.items():
        others = f" and {len(names) - MAX_NAMED_CERTIFICATES} more" * (len(names) > MAX_NAMED_CERTIFICATES)
        listed = ", ".join(names[:MAX_NAMED_CERTIFICATES]) + others
        add_sentence = sample.add_warning if reason == INVALID_CERTIFICATE else sample.add_problem
        add_sentence(f"The probe cannot read the expiry date of the certificate in {listed}. {reason}")


def find_certbot_renewal(path: str) -> str:
    """Return the file with which certbot renews a certificate, or an empty string. Only root's files count."""
    archived = re.fullmatch(r"(/.+)/archive/([^/]+)/[^/]+", os.path.realpath(path))
    if archived is None:
        return ""
    renewal = f"{archived[1]}/renewal/{archived[2]}.conf"
    try:
        # A service could create such folders wherever it may write, and root would run the hooks in them.
        require_trusted(os.path.dirname(renewal))
        require_trusted(renewal)
    except (OSError, ValueError):
        return ""
    return renewal


def _find_certificate_users(sample: Sample) -> dict[str, set[str]]:
    """Return the services of each certificate file that a configuration names, by itself or by its folder."""
    users: dict[str, set[str]] = defaultdict(set)
    for path, version in sample.part("files").items():
        services = find_file_services(sample.policy, sample.state, path) if "certificates" in version else []
        for service, named in product(services, version.get("certificates", ())):
            mounts = get_mounts(sample.part("services").get(service, {}))
            for name in _list_certificate_files(sample, find_host_path(mounts, named)):
                users[name].add(service)
    return users


def _list_certificate_files(sample: Sample, named: str) -> list[str]:
    names = [named]
    if os.path.isdir(named) and not matches_pattern(os.path.realpath(named), SYSTEM_CERTIFICATE_FOLDERS):
        names = sorted(expand_patterns([os.path.join(glob.escape(named), "*")]))
    files = []
    for name in (name for name in names if matches_pattern(name, CERTIFICATE_NAMES)):
        real = os.path.realpath(name)
        is_of_package = real not in sample.part("files") and matches_pattern(real, PACKAGE_FILES)
        if os.path.isfile(real) and not is_of_package and not matches_pattern(real, TRUST_STORES):
            files.append(name)
    return files


def _is_other_pem_file(path: str) -> bool:
    return matches_pattern(os.path.basename(path).lower(), OTHER_PEM_NAMES)


def _read_certificate(path: str) -> Json:
    """Return the facts of the first certificate in a file. It expires as soon as any certificate of its chain does."""
    unknown = {"expires_at": None, "issuer": "", "expiring_issuer": ""}
    try:
        bodies = _read_bodies(path)
        if not bodies:
            return {**unknown, "unread": GUARDED_CERTIFICATE}
        first = _parse_certificate(bodies[0])
    except OSError:
        return {**unknown, "unread": GUARDED_CERTIFICATE}
    except (ValueError, IndexError):
        return {**unknown, "unread": INVALID_CERTIFICATE}
    soonest = min(_build_chain(first, bodies[1:]), key=lambda certificate: certificate.expires_at)
    return {
        "expires_at": soonest.expires_at,
        "issuer": first.issuer_name,
        "is_self_signed": first.issuer == first.subject,
        "expiring_issuer": "" if soonest is first else soonest.subject_name or "an unnamed authority",
    }


def _read_bodies(path: str) -> list[bytes]:
    """Return the encoded certificates before a file's first private key. It is read byte by byte, never into a key.

    Raises ValueError if the file has neither a certificate nor a key.
    """
    bodies: list[bytes] = []
    lines: list[bytes] = []
    with open_safely(path, buffering=0) as file:
        for _ in range(MAX_CHAIN_LINES):
            line = file.readline(200).strip()
            if PRIVATE_KEY_MARK in line:
                return bodies
            if line == b"-----END CERTIFICATE-----":
                bodies.append(b"".join(lines))
            lines = [] if line.startswith(b"-----") else [*lines, line]
    if not bodies:
        raise ValueError(INVALID_CERTIFICATE)
    return bodies


def _build_chain(first: _Certificate, bodies: list[bytes]) -> list[_Certificate]:
    """Return a certificate and its issuers among some others. The rest of a bundle says nothing about it."""
    others = []
    for body in bodies:
        with suppress(ValueError, IndexError):  # A damaged one must not hide the expiry of the first.
            others.append(_parse_certificate(body))
    # Of two versions of an issuer, a client can use the one that lasts longer.
    by_subject = {other.subject: other for other in sorted(others, key=lambda other: other.expires_at)}
    chain = [first]
    while chain[-1].issuer != chain[-1].subject and chain[-1].issuer in by_subject:
        chain.append(by_subject.pop(chain[-1].issuer))
    return chain


def _parse_certificate(body: bytes) -> _Certificate:
    """Return the facts of a certificate, from its DER encoding in Base64 (RFC 5280, section 4.1)."""
    signed = _der_values(_der_values(_der_values(base64.b64decode(body))[0][1])[0][1])
    _, _, issuer, validity, subject, *_ = (value for tag, value in signed if tag != 0xA0)  # 0xA0 is the version.
    text = _der_values(validity)[1][1].decode()
    if len(text) == len("YYMMDDHHMMSSZ"):
        text = ("20" if text < "50" else "19") + text
    expires_at = min(calendar.timegm(time.strptime(text, "%Y%m%d%H%M%SZ")), MAX_TIME)
    return _Certificate(expires_at, issuer, subject, _format_issuer(issuer), _format_issuer(subject))


def _format_issuer(issuer: bytes) -> str:
    """Return a name such as `Let's Encrypt, R11`."""
    attributes = {}
    for _, attribute_set in _der_values(issuer):
        for _, attribute in _der_values(attribute_set):
            (_, identifier), (_, value) = _der_values(attribute)
            attributes[identifier] = value.replace(b"\0", b"").decode(errors="replace")
    parts = dict.fromkeys(attributes[key] for key in ISSUER_ATTRIBUTES if key in attributes)
    return ", ".join(parts)[:MAX_ISSUER_CHARACTERS]


def _der_values(data: bytes) -> list[tuple[int, bytes]]:
    values = []
    while data:
        tag, length, start = data[0], data[1], 2
        if length & 0x80:
            start += length & 0x7F
            length = int.from_bytes(data[2:start], "big")
        values.append((tag, data[start : start + length]))
        data = data[start + length :]
    return values
