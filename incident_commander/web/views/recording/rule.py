"""Finds the quorum rule that was used to count a recorded round."""

from incident_commander.core.fixes.ballot import QuorumRule
from incident_commander.core.record import IncidentRecord
from incident_commander.fixes.consensus.rule import load_quorum_rule as installed_rule


def find_quorum_rule(record: IncidentRecord) -> QuorumRule:
    """Return the rule named in the certificate, or the installed rule if there is no certificate."""
    tally = record.tally
    return tally.certificate.rule if tally and tally.certificate else installed_rule()
