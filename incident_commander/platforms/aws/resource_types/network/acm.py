"""Describes the certificates of AWS Certificate Manager."""

from incident_commander.core.base import utc_now

from ..document import Document, Json
from ..resource_type import Read, ResourceType, arn_pattern, last_part


class Certificate(ResourceType):
    """A TLS certificate."""

    key = "certificate"
    noun = "certificate"
    api = "acm"
    pattern = arn_pattern("acm", "certificate/.+", field="CertificateArn")

    reads = (
        Read(
            "acm:DescribeCertificate",
            ask=lambda certificate: certificate.pick("CertificateArn"),
            keep="Certificate",
            expects=("Certificate",),
        ),
    )
    not_configuration = ("InUseBy", "DomainValidationOptions", "RenewalSummary")

    def id(self, certificate: Document) -> str:
        return certificate.required("CertificateArn")

    def name(self, certificate: Document) -> str:
        return certificate.text("DomainName") or last_part(self.id(certificate))

    def status(self, certificate: Document) -> Json:
        expiry = certificate.time("NotAfter")
        return {**certificate.pick("Status", "NotAfter"), "isExpired": expiry is not None and expiry < utc_now()}
