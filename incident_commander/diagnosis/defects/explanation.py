"""Defines the texts from which a check builds a defect."""

from typing import NamedTuple


class DefectExplanation(NamedTuple):
    """Why something fails, and what to do about it.

    Attributes:
        reason: A clause that the check inserts into its description of the defect.
        fix: A sentence that says how to correct the defect.
        command: A command that applies the fix, or that shows more about the defect.
    """

    reason: str
    fix: str
    command: str
