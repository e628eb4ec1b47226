"""Loads the voters' keys from AWS. Secrets Manager returns the private key, but KMS signs without revealing the key.

With the prefix `ops/voters`, the detection agent uses the secret `ops/voters/detection` or the KMS key
`alias/ops/voters/detection`. Calls to AWS block, which is safe because signers run in their own thread or process.
"""

import asyncio
from dataclasses import dataclass

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import load_der_public_key

from incident_commander.core.aws.sdk import Aws, AwsError, NotFound, Pascal, Rejected
from incident_commander.core.aws.sdk.secrets import read_secret
from incident_commander.core.fixes.ballot import Ballot, SignedBallot, Voter

from .ballots import build_signed_ballot, encode_ballot_for_signing, encode_public_key, has_valid_ballot_signature
from .known_keys import UnusableKey
from .voter_key import VoterKey, generate_private_key_pem, parse_voter_key_pem

SIGNING_ALGORITHM = "ED25519_SHA_512"
"""The KMS algorithm for Ed25519 signatures over the whole ballot rather than over its digest.

Its signatures have the same format as those of local keys.
"""


class SecretKeys:
    """Loads keys from Secrets Manager and creates any that are missing.

    Machines that use the same prefix share the keys.
    """

    def __init__(self, prefix: str, aws: Aws | None = None) -> None:
        self._prefix = prefix.rstrip("/")
        self._aws = aws or Aws()

    def load(self, voter: Voter) -> VoterKey:
        """Return a voter's key, creating it if necessary.

        Two processes that start at the same time get the same key.
        """
        name = f"{self._prefix}/{voter}"
        try:
            pem = asyncio.run(self._read_or_make(name, voter))
        except AwsError as error:
            raise UnusableKey(f"the key of {voter} cannot be read from Secrets Manager: {error}") from error
        return parse_voter_key_pem(
            voter, pem.encode(), f"the secret {name}", "restore it, or delete it to generate a new key"
        )

    async def _read_or_make(self, name: str, voter: Voter) -> str:
        try:
            return await read_secret(self._aws, name)
        except NotFound:
            try:
                await self._aws.write(
                    "secretsmanager",
                    "CreateSecret",
                    {
                        "Name": name,
                        "Description": f"Signs the ballots of {voter}, a voter of Incident Commander",
                        "SecretString": generate_private_key_pem().decode(),
                    },
                )
            except Rejected as error:
                if error.code != "ResourceExistsException":
                    raise
            # If another process created it first, use that key.
            return await read_secret(self._aws, name)


class KmsKeys:
    """Uses keys in KMS, which never reveals the private key.

    An administrator must create the keys and their aliases.
    """

    def __init__(self, prefix: str, aws: Aws | None = None) -> None:
        self._prefix = prefix.rstrip("/")
        self._aws = aws or Aws()

    def load(self, voter: Voter) -> VoterKey:
        alias = f"alias/{self._prefix}/{voter}"
        try:
            answer = asyncio.run(self._aws.read(_PublicKey, "kms", "GetPublicKey", {"KeyId": alias}))
        except NotFound as error:
            raise UnusableKey(f"KMS has no {alias}: {error}; {_how_to_make(alias)}") from error
        except AwsError as error:
            raise UnusableKey(f"the key of {voter} cannot be read from KMS: {error}") from error
        try:
            key = load_der_public_key(answer.public_key)
        except (ValueError, UnsupportedAlgorithm) as error:
            raise UnusableKey(f"KMS returned no valid public key for {alias}: {error}") from error
        if not isinstance(key, Ed25519PublicKey):
            raise UnusableKey(f"the KMS key {alias} is {answer.key_spec!r}, not Ed25519; {_how_to_make(alias)}")
        public_key = encode_public_key(key)
        return VoterKey(_KmsSigner(voter, alias, public_key, self._aws), public_key)


@dataclass(frozen=True, slots=True)
class _KmsSigner:
    """Signs one voter's ballots by calling KMS."""

    voter: Voter
    alias: str
    public_key: str
    aws: Aws

    def sign(self, ballot: Ballot) -> SignedBallot:
        """Sign a ballot with the voter's KMS key.

        Raises:
            UnusableKey: The call to KMS failed, or KMS signed with an unexpected key.
        """
        request = {
            "KeyId": self.alias,
            "Message": encode_ballot_for_signing(ballot, self.voter),
            "MessageType": "RAW",
            "SigningAlgorithm": SIGNING_ALGORITHM,
        }
        try:
            answer = asyncio.run(self.aws.read(_Signature, "kms", "Sign", request))
        except AwsError as error:
            raise UnusableKey(f"KMS did not sign the ballot of {self.voter}: {error}") from error
        signed = build_signed_ballot(ballot, self.public_key, answer.signature)
        if not has_valid_ballot_signature(signed):
            raise UnusableKey(f"the KMS key {self.alias} has changed since startup; restart the server")
        return signed


class _PublicKey(Pascal):
    public_key: bytes
    key_spec: str = ""


class _Signature(Pascal):
    signature: bytes


def _how_to_make(alias: str) -> str:
    return (
        "make one with `aws kms create-key --key-spec ECC_NIST_EDWARDS25519 --key-usage SIGN_VERIFY` and "
        f"`aws kms create-alias --alias-name {alias} --target-key-id KEY_ID`"
    )
