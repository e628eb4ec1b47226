"""Prepares untrusted text for a summary."""

from incident_commander.core.utilities.shortening import flatten_text, shorten_text
from incident_commander.llm.masking import Masks

MAX_TEXT_LENGTH = 600
"""The length at which a text is cut, so that one payload in a log line cannot fill the summary."""


def mask_summary_text(text: str, masks: Masks) -> str:
    """Return a text on one line, with its secrets and personal data masked.

    It is masked before it is cut, because a part of a secret would not be recognised.
    """
    return shorten_text(flatten_text(masks.hide(text)[: 2 * MAX_TEXT_LENGTH]), MAX_TEXT_LENGTH)
