"""Generates a voter's private key and reads it from a PEM document."""

from dataclasses import dataclass

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from incident_commander.core.fixes.ballot import Voter

from .ballots import LocalSigner, Signer, encode_public_key
from .known_keys import UnusableKey


@dataclass(frozen=True, slots=True)
class VoterKey:
    """The signer of a voter's ballots, and the base64 public key that verifies the signatures."""

    signer: Signer
    public_key: str


def create_local_voter_key(voter: Voter, key: Ed25519PrivateKey) -> VoterKey:
    """Return a `VoterKey` that signs in this process with the given private key."""
    return VoterKey(LocalSigner(voter, key), encode_public_key(key.public_key()))


def generate_private_key_pem() -> bytes:
    """Generate a private key."""
    return Ed25519PrivateKey.generate().private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def parse_voter_key_pem(voter: Voter, pem: bytes, where: str, remedy: str) -> VoterKey:
    """Load a voter's key from a PEM document.

    Raises:
        UnusableKey: The document does not contain an Ed25519 private key.
    """
    try:
        key = serialization.load_pem_private_key(pem, password=None)
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise UnusableKey(f"{where} holds no private key; {remedy}") from error
    if not isinstance(key, Ed25519PrivateKey):
        raise UnusableKey(f"{where} holds a key that is not Ed25519; {remedy}")
    return create_local_voter_key(voter, key)
