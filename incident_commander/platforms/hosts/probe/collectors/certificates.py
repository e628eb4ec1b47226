"""Collects the expiry and the issuer of the certificates that services use."""

from __future__ import annotations

import base64
import calendar
import glob
import os
import re
import time
from collections import defaultdict
from itertools import product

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


def collect_certificates(sample: Sample) -> None:
    """Read each certificate that a service's configuration refers to. One that may not be read is a problem."""
    users = _find_certificate_users(sample)
    known = {certificate["path"]: certificate for certificate in sample.state.get("certificates", [])}
    sample.warn_of_limit(len(users), MAX_CERTIFICATES, "certificates")
    certificates, unread = [], defaultdict(list)
    for name in limit_fairly(list(users), lambda name: min(users[name]), MAX_CERTIFICATES):
        real = os.path.realpath(name)
        version, certificate = sample.part("files").get(real), known.get(name, {})
        if version and (certificate.get("version") != version["id"] or "issuer" not in certificate):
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
    """Return the facts of the first certificate in a file. The file is read byte by byte, and never into a key."""
    body: list[bytes] = []
    unknown = {"expires_at": None, "issuer": ""}
    try:
        with open_safely(path, buffering=0) as file:
            for _ in range(200):
                line = file.readline(200).strip()
                if PRIVATE_KEY_MARK in line:
                    return {**unknown, "unread": GUARDED_CERTIFICATE}
                if line == b"-----END CERTIFICATE-----":
                    break
                body = [] if line.startswith(b"-----BEGIN") else [*body, line]
        return _parse_certificate(base64.b64decode(b"".join(body)))
    except OSError:
        return {**unknown, "unread": GUARDED_CERTIFICATE}
    except (ValueError, IndexError):
        return {**unknown, "unread": INVALID_CERTIFICATE}


def _parse_certificate(certificate: bytes) -> Json:
    """Return the end of a certificate's validity and its issuer, from its DER encoding (RFC 5280, section 4.1)."""
    signed = _der_values(_der_values(_der_values(certificate)[0][1])[0][1])
    _, _, issuer, validity, subject, *_ = (value for tag, value in signed if tag != 0xA0)  # 0xA0 is the version.
    text = _der_values(validity)[1][1].decode()
    if len(text) == len("YYMMDDHHMMSSZ"):
        text = ("20" if text < "50" else "19") + text
    expires_at = min(calendar.timegm(time.strptime(text, "%Y%m%d%H%M%SZ")), MAX_TIME)
    return {"expires_at": expires_at, "issuer": _format_issuer(issuer), "is_self_signed": issuer == subject}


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
