"""Finds the quorum rule that was used to count a recorded round."""

from ...consensus.rule import rule as installed_rule
from ...domain.ballot import QuorumRule
from ...domain.record import IncidentRecord


def rule_of(record: IncidentRecord) -> QuorumRule:
    """Return the rule named in the certificate, or the installed rule if there is no certificate."""
    tally = record.tally
    return tally.certificate.rule if tally and tally.certificate else installed_rule()
