"""Verifies a certificate offline, using only the voters' public keys and the quorum rule."""

from collections.abc import Mapping

from incident_commander.core.base import Digest, IncidentId
from incident_commander.core.fixes.ballot import Certificate, QuorumRule, Voter

from .poll import Poll, Submission
from .rule import load_quorum_rule as installed_rule
from .tally import compute_effective_choices, tally_ballots


class InvalidCertificate(Exception):
    """Raised when a certificate fails verification. The message gives the reason."""


def verify_certificate(
    certificate: Certificate,
    plan_digest: Digest,
    incident_id: IncidentId,
    public_keys: Mapping[Voter, str],
    rule: QuorumRule | None = None,
) -> tuple[Voter, ...]:
    """Recount the certificate's ballots and return the voters that chose the plan.

    Args:
        plan_digest: The digest of the plan that is about to run, recomputed by the caller.
        public_keys: The voters' known public keys in base64. The keys in the ballots are not trusted.
        rule: The expected quorum rule, by default the installed one. The rule in the certificate is not trusted.

    Raises:
        InvalidCertificate: The certificate is for another plan, incident or quorum rule, contains an invalid ballot, or
            has too few votes for the plan.
    """
    if certificate.incident_id != incident_id:
        raise InvalidCertificate(f"it is for incident {certificate.incident_id!r}, not for {incident_id!r}")
    if certificate.plan_digest != plan_digest:
        raise InvalidCertificate(f"it is for plan {certificate.plan_digest}, not for {plan_digest}")
    if certificate.rule != (rule or installed_rule()):
        raise InvalidCertificate("it was made by another quorum rule than the installed one")
    outcome = tally_ballots(
        _poll(certificate),
        [Submission(signed.ballot.voter, signed, certificate.issued_at) for signed in certificate.ballots],
        certificate.rule,
        public_keys,
        certificate.issued_at,
    )
    if outcome.rejected:
        first = outcome.rejected[0]
        raise InvalidCertificate(f"the ballot of {first.voter!r} does not count: {first.reason}: {first.detail}")
    if outcome.certificate is None or outcome.certificate.plan_digest != plan_digest:
        raise InvalidCertificate(f"its ballots are no quorum for plan {plan_digest}: {outcome.reason}")
    return outcome.votes[plan_digest]


def _poll(certificate: Certificate) -> Poll:
    """Reconstruct the voting round from the first ballot. Every ballot must have scored the same candidate plans."""
    judged = certificate.ballots[0].ballot.judgement.scores if certificate.ballots else {}
    return Poll(
        incident_id=certificate.incident_id,
        round=certificate.round,
        candidates=frozenset(judged),
        opened_at=certificate.issued_at,
        deadline=certificate.issued_at,
        expires_at=max((signed.ballot.expires_at for signed in certificate.ballots), default=certificate.issued_at),
    )


def list_certificate_supporters(certificate: Certificate) -> tuple[Voter, ...]:
    """Return the voters whose ballots count towards the certificate's plan. This does not verify the ballots."""
    choices = compute_effective_choices(certificate.ballots, certificate.rule)
    return tuple(voter for voter, choice in choices.items() if choice == certificate.plan_digest)
