"""Signs ballots and checks their signatures: Ed25519 over the ballot's canonical JSON."""

import base64
from typing import Protocol

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from incident_commander.core.fixes.ballot import Ballot, SignedBallot, Voter

MAX_BALLOT_BYTES = 4096
"""The maximum size of a ballot's canonical JSON. AWS KMS cannot sign a longer message.

Ballots in demo runs have 600 to 2600 bytes.
"""


class ForeignBallot(ValueError):
    """Raised when a voter is asked to sign a ballot in another voter's name."""


class BallotTooLong(ValueError):
    """Raised when a ballot is longer than `MAX_BALLOT_BYTES`."""


class Signer(Protocol):
    """Signs one voter's own ballots. The interface gives no access to the key."""

    def sign(self, ballot: Ballot) -> SignedBallot:
        """Return the ballot with its signature and the signer's public key, both in base64.

        This may block on a call to AWS.

        Raises:
            ForeignBallot: The ballot belongs to another voter.
            BallotTooLong: The ballot is longer than `MAX_BALLOT_BYTES`.
        """


class LocalSigner:
    """Signs ballots with a private key that is held in this process."""

    __slots__ = ("__key", "__voter")

    def __init__(self, voter: Voter, key: Ed25519PrivateKey) -> None:
        self.__voter = voter
        self.__key = key

    def sign(self, ballot: Ballot) -> SignedBallot:
        signature = self.__key.sign(encode_ballot_for_signing(ballot, self.__voter))
        return build_signed_ballot(ballot, encode_public_key(self.__key.public_key()), signature)


def encode_ballot_for_signing(ballot: Ballot, voter: Voter) -> bytes:
    """Return the bytes that a voter signs.

    Raises:
        ForeignBallot: The ballot belongs to another voter.
        BallotTooLong: The ballot is longer than `MAX_BALLOT_BYTES`.
    """
    if ballot.voter != voter:
        raise ForeignBallot(f"the signer of {voter!r} cannot sign a ballot of {ballot.voter!r}")
    message = ballot.canonical()
    if len(message) > MAX_BALLOT_BYTES:
        raise BallotTooLong(
            f"the ballot of {voter!r} has {len(message)} bytes, but at most {MAX_BALLOT_BYTES} can be signed; "
            "shorten its reason or cite less evidence"
        )
    return message


def build_signed_ballot(ballot: Ballot, public_key: str, signature: bytes) -> SignedBallot:
    """Combine a ballot, a public key and a signature into a `SignedBallot`."""
    return SignedBallot(ballot=ballot, public_key=public_key, signature=base64.b64encode(signature).decode())


def encode_public_key(key: Ed25519PublicKey) -> str:
    """Encode the 32 raw bytes of a public key in base64, which is the format used in ballots."""
    return base64.b64encode(key.public_bytes_raw()).decode()


def has_valid_ballot_signature(signed: SignedBallot) -> bool:
    """Return whether a ballot's signature matches the public key in the ballot.

    This does not check who owns the key.
    """
    key, signature = decode_canonical_base64(signed.public_key), decode_canonical_base64(signed.signature)
    if key is None or signature is None:
        return False
    try:
        Ed25519PublicKey.from_public_bytes(key).verify(signature, signed.ballot.canonical())
    except InvalidSignature, ValueError:
        return False
    return True


def decode_canonical_base64(text: str) -> bytes | None:
    """Decode base64 text. Return None if the encoding is not canonical, for example if it has stray characters."""
    try:
        raw = base64.b64decode(text, validate=True)
    except ValueError:
        return None
    return raw if base64.b64encode(raw).decode() == text else None
