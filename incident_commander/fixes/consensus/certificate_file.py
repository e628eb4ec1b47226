"""Stores a certificate with its plan in a file, which can be verified anywhere with the public keys."""

from pathlib import Path
from typing import Literal

from pydantic import ValidationError

from incident_commander.core.base import Value
from incident_commander.core.fixes.ballot import Certificate
from incident_commander.core.fixes.plan import Plan

MAX_FILE_BYTES = 2**20


class UnreadableCertificate(Exception):
    """Raised when a file does not contain a readable certificate. The message gives the reason and the fix."""


class CertificateFile(Value):
    """A certificate together with its plan.

    The trusted keys are deliberately left out, because a forger could supply their own.
    """

    format: Literal[1] = 1
    certificate: Certificate
    plan: Plan

    def as_json(self) -> str:
        return self.model_dump_json(indent=2) + "\n"


def read_certificate(path: Path) -> CertificateFile:
    """Read a certificate file.

    Raises:
        UnreadableCertificate: The file cannot be read, is too large, or is not a certificate file.
    """
    try:
        with path.open("rb") as file:
            raw = file.read(MAX_FILE_BYTES + 1)
    except OSError as error:
        raise UnreadableCertificate(
            f"{path} cannot be read: {error.strerror}; give the path of a certificate file"
        ) from error
    if len(raw) > MAX_FILE_BYTES:
        raise UnreadableCertificate(f"{path} is larger than {MAX_FILE_BYTES} bytes, so it is not a certificate")
    try:
        return CertificateFile.model_validate_json(raw)
    except ValidationError as error:
        first = error.errors(include_url=False)[0]
        where = ".".join(str(part) for part in first["loc"]) or "the whole file"
        raise UnreadableCertificate(
            f"{path} is not a certificate file: {where}: {first['msg']}; export it again with "
            "`incident-commander certificate export`"
        ) from error
