"""Manages the installation's Ed25519 key, which seals the ledger and is never stored in the database."""

import hmac
from base64 import b64decode, b64encode, urlsafe_b64encode
from binascii import Error as Base64Error
from pathlib import Path

from cryptography.exceptions import InvalidSignature
from cryptography.fernet import Fernet
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from ..files.private_files import write_file_once

_KEY_BYTES = 32


class LedgerKeyUnusable(Exception):
    """The ledger's key file is missing or invalid. The message says what to do."""


class LedgerKey:
    """Signs and seals messages of the ledger, and checks signatures and seals. `cipher` encrypts saved secrets."""

    def __init__(self, private_key: Ed25519PrivateKey) -> None:
        self._private = private_key
        self._public = private_key.public_key()
        self._last_signed: tuple[bytes, str] | None = None
        # A derived key, so that seals reveal nothing about the signing key.
        self._sealing = hmac.digest(private_key.private_bytes_raw(), b"incident-commander ledger seal", "sha256")
        encrypting = hmac.digest(private_key.private_bytes_raw(), b"incident-commander saved secrets", "sha256")
        self.cipher = Fernet(urlsafe_b64encode(encrypting))
        self._masking = hmac.digest(private_key.private_bytes_raw(), b"incident-commander masked values", "sha256")

    def __getstate__(self) -> bytes:
        """Return the private key, so that it can be passed to a worker process."""
        return self._private.private_bytes_raw()

    def __setstate__(self, raw: bytes) -> None:
        LedgerKey.__init__(self, Ed25519PrivateKey.from_private_bytes(raw))

    @classmethod
    def load(cls, path: Path) -> LedgerKey:
        """Read the key.

        Raises:
            LedgerKeyUnusable: the file is missing, or is not a key.
        """
        try:
            raw = path.read_bytes()
        except FileNotFoundError as missing:
            raise LedgerKeyUnusable(
                f"the ledger has events but its key {str(path)!r} is missing; restore that file from a backup, "
                "or set the IC_SECRET_KEY that the other workers have"
            ) from missing
        if len(raw) != _KEY_BYTES:
            raise LedgerKeyUnusable(
                f"the ledger key {str(path)!r} has {len(raw)} bytes instead of {_KEY_BYTES}; restore it from a backup"
            )
        return cls(Ed25519PrivateKey.from_private_bytes(raw))

    @classmethod
    def load_or_create(cls, path: Path) -> LedgerKey:
        """Read the key, or create it. Processes that start at the same time get the same key."""
        write_file_once(path, Ed25519PrivateKey.generate().private_bytes_raw())
        return cls.load(path)

    @property
    def fingerprint(self) -> str:
        """The public key in hex, which identifies the installation."""
        return self._public.public_bytes_raw().hex()

    def sign(self, message: bytes) -> str:
        """Sign a message, and return the signature in base64."""
        signature = b64encode(self._private.sign(message)).decode("ascii")
        self._last_signed = message, signature
        return signature

    def seal(self, message: bytes) -> str:
        """Return the HMAC-SHA256 of the message in hex. This key is needed both to create and to verify the HMAC.

        Computing an HMAC is a hundred times faster than signing, so every event can have one.
        """
        return hmac.digest(self._sealing, message, "sha256").hex()

    def identify(self, value: str) -> str:
        """Return eight hex digits that stand for a masked value. Without this key, no guess can be checked."""
        return hmac.digest(self._masking, value.encode(errors="replace"), "sha256").hex()[:8]

    def has_sealed(self, message: bytes, seal: str) -> bool:
        """Return whether this key sealed the message. Earlier versions used a signature as the seal."""
        return hmac.compare_digest(self.seal(message).encode(), seal.encode()) or self.has_signed(message, seal)

    def has_signed(self, message: bytes, signature: str) -> bool:
        """Return whether `signature` is this key's signature of the message, in canonical base64."""
        if (message, signature) == self._last_signed:  # each transaction checks what the one before it signed
            return True
        return is_valid_signature(self._public, message, signature)


def is_valid_signature(public_key: Ed25519PublicKey, message: bytes, signature: str) -> bool:
    """Return whether `signature` is a key's signature of the message, in canonical base64."""
    try:
        raw = b64decode(signature, validate=True)
        public_key.verify(raw, message)
    except InvalidSignature, Base64Error, ValueError:
        return False
    # Base64 has unused bits at its end; a signature that differs only there was edited as well.
    return b64encode(raw).decode("ascii") == signature
