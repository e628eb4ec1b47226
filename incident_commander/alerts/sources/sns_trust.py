"""Verifies SNS envelopes by checking their certificate URL, signature, age and topic.

https://docs.aws.amazon.com/sns/latest/dg/sns-verify-signature-of-message.html
"""

import asyncio
import base64
import binascii
import logging
import re
from collections.abc import Collection
from datetime import datetime
from typing import Protocol
from weakref import WeakValueDictionary

from cachetools import TTLCache
from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from cryptography.hazmat.primitives.asymmetric.rsa import RSAPublicKey

from ..parsing.bad_alert import BadAlert, format_rejected_value
from ..parsing.limits import MAX_ENVELOPE_AGE, MAX_ENVELOPE_AHEAD
from .sns import SnsEnvelope

KEPT_SECONDS = 24 * 3600.0
"""How long a certificate is cached."""
MAX_CACHED_CERTIFICATES = 64
"""The maximum number of cached certificates. SNS uses one certificate per region and rotates it occasionally."""

_HOST = r"https://sns\.[a-z]{2,4}(-[a-z]+)+-\d+\.amazonaws\.(com|com\.cn|eu)"
"""Matches the host names of SNS.

Only a region name may follow `sns.`, because a host name with `s3` in that position would belong to somebody's S3
bucket.
"""
_CERTIFICATE_URL = re.compile(_HOST + r"/[A-Za-z0-9._/-]*\.pem")
_SUBSCRIBE_URL = re.compile(_HOST + r"/\?[!-~]+")
_HASHES: dict[str, hashes.HashAlgorithm] = {"1": hashes.SHA1(), "2": hashes.SHA256()}
_log = logging.getLogger(__name__)


class Unverified(BadAlert):
    """Raised when an SNS envelope cannot be verified. The envelope is ignored."""


class SnsRefused(Exception):
    """Raised when SNS responds with an error."""


class SnsUnavailable(Exception):
    """Raised when SNS cannot be reached. The envelope should be sent again after `retry_after_seconds`."""

    retry_after_seconds = 20


class Sns(Protocol):
    """The interface for requests to SNS. Callers must first check that the URL belongs to SNS."""

    async def certificate(self, url: str) -> bytes:
        """Fetch a signing certificate in PEM format.

        Raises:
            SnsRefused, SnsUnavailable: The certificate could not be fetched.
        """

    async def confirm(self, url: str) -> None:
        """Request the URL that confirms a subscription.

        Raises:
            SnsRefused, SnsUnavailable: The subscription could not be confirmed.
        """


class SnsTrust:
    """Verifies that SNS envelopes are authentic.

    Args:
        topics: The topic ARNs or account IDs whose messages are accepted. If empty, any message that SNS signed is
            accepted.
    """

    def __init__(self, sns: Sns, topics: Collection[str] = ()) -> None:
        self._sns = sns
        self._topics = frozenset(topics)
        self._certificates: TTLCache[str, x509.Certificate] = TTLCache(MAX_CACHED_CERTIFICATES, KEPT_SECONDS)
        self._asking: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def verify(self, envelope: SnsEnvelope, now: datetime) -> None:
        """Check that SNS signed this envelope recently, and that its topic is accepted.

        Raises:
            Unverified: The envelope cannot be trusted.
            SnsUnavailable: The certificate could not be fetched.
        """
        self._check_topic(envelope)
        _check_age(envelope, now)
        algorithm = _HASHES.get(envelope.signature_version)
        if algorithm is None:
            raise Unverified(
                "SignatureVersion", envelope.signature_version, "this version is not supported", "send 1 or 2"
            )
        if _CERTIFICATE_URL.fullmatch(envelope.signing_cert_url) is None:
            raise Unverified(
                "SigningCertURL",
                envelope.signing_cert_url,
                "this is not the URL of an SNS certificate",
                "only https://sns.REGION.amazonaws.com/....pem is accepted",
            )
        certificate = await self._certificate(envelope.signing_cert_url)
        _check_signature(envelope, _key_of(certificate, envelope.signing_cert_url, now), algorithm)

    async def confirm(self, envelope: SnsEnvelope) -> None:
        """Confirm the subscription that a verified envelope asks for.

        Raises:
            Unverified: The URL does not belong to SNS, or SNS did not confirm the subscription.
            SnsUnavailable: SNS could not be reached.
        """
        url = envelope.subscribe_url
        if _SUBSCRIBE_URL.fullmatch(url) is None:
            raise Unverified(
                "SubscribeURL",
                url,
                "this is not an SNS URL",
                "only https://sns.REGION.amazonaws.com/?... is accepted",
            )
        try:
            await self._sns.confirm(url)
        except SnsRefused as error:
            raise Unverified("SubscribeURL", url, f"SNS did not confirm: {error}", "subscribe again") from error
        _log.info("topic=<%s> | subscription confirmed", format_rejected_value(envelope.topic_arn))

    def _check_topic(self, envelope: SnsEnvelope) -> None:
        if self._topics and not self._topics & {envelope.topic_arn, envelope.account}:
            raise Unverified(
                "TopicArn",
                envelope.topic_arn,
                "messages of this topic are not accepted here",
                "add the topic's ARN or its account to IC_SNS_TOPICS",
            )

    async def _certificate(self, url: str) -> x509.Certificate:
        """Return the certificate at a URL. Concurrent callers share a single download."""
        async with self._asking.setdefault(url, asyncio.Lock()):
            certificate = self._certificates.get(url)
            if certificate is None:
                certificate = self._certificates[url] = await self._ask(url)
            return certificate

    async def _ask(self, url: str) -> x509.Certificate:
        try:
            return x509.load_pem_x509_certificate(await self._sns.certificate(url))
        except SnsRefused as error:
            raise Unverified("SigningCertURL", url, f"there is no certificate: {error}", _SIGNED_BY_SNS) from error
        except ValueError as error:
            raise Unverified("SigningCertURL", url, "the response is not a certificate", _SIGNED_BY_SNS) from error


_SIGNED_BY_SNS = "send a message that SNS signed"


def _check_age(envelope: SnsEnvelope, now: datetime) -> None:
    age = now - envelope.timestamp
    if age > MAX_ENVELOPE_AGE:
        problem = f"this envelope is more than {MAX_ENVELOPE_AGE.total_seconds() / 60:.0f} minutes old"
    elif age < -MAX_ENVELOPE_AHEAD:
        problem = "this envelope is from the future"
    else:
        return
    remedy = f"the server's time is {now:%Y-%m-%dT%H:%M:%SZ}; send a recent message, or correct the wrong clock"
    raise Unverified("Timestamp", envelope.timestamp.isoformat(), problem, remedy)


def _key_of(certificate: x509.Certificate, url: str, now: datetime) -> RSAPublicKey:
    if not certificate.not_valid_before_utc <= now <= certificate.not_valid_after_utc:
        until = f"{certificate.not_valid_before_utc:%Y-%m-%d} to {certificate.not_valid_after_utc:%Y-%m-%d}"
        raise Unverified("SigningCertURL", url, f"this certificate is valid from {until}, not now", _SIGNED_BY_SNS)
    try:
        key = certificate.public_key()
    except (ValueError, UnsupportedAlgorithm) as error:
        raise Unverified("SigningCertURL", url, "this certificate's key is not supported", _SIGNED_BY_SNS) from error
    if not isinstance(key, RSAPublicKey):
        raise Unverified("SigningCertURL", url, "this certificate's key is not an RSA key", _SIGNED_BY_SNS)
    return key


def _check_signature(envelope: SnsEnvelope, key: RSAPublicKey, algorithm: hashes.HashAlgorithm) -> None:
    try:
        key.verify(base64.b64decode(envelope.signature, validate=True), envelope.signed, PKCS1v15(), algorithm)
    except (InvalidSignature, binascii.Error, ValueError) as error:
        raise Unverified(
            "Signature", envelope.signature, "this is not a valid SNS signature for this envelope", _SIGNED_BY_SNS
        ) from error
