"""Quotes what AWS reports."""

from incident_commander.core.marks import mark_text
from incident_commander.core.utilities.shortening import shorten_text
from incident_commander.diagnosis.words import quote_log_message

MAX_HEAD_CHARACTERS = 220
"""How much of the start of a long report is quoted."""
MAX_TAIL_CHARACTERS = 120
"""How much of its end is quoted. AWS often gives the reason last, after several ARNs."""


def quote_aws_report(report: str) -> str:
    """Return a report in quotation marks, without secrets. A long one loses its middle."""
    quotation = shorten_text(
        quote_log_message(report), MAX_HEAD_CHARACTERS + MAX_TAIL_CHARACTERS, keep_end=MAX_TAIL_CHARACTERS
    )
    return mark_text("quotation", quotation)
