"""Lists the kinds of marked sentence, each with the words that identify it where it was stored without a mark."""

from typing import Literal

SentenceKind = Literal[
    # Warnings about a fix
    "drift", "unseen", "irreversible", "dry_run", "not_rehearsed", "policy_notice",
    # Reasons why no fix is proposed
    "fix_not_allowed", "fix_blocked", "fixes_declined", "no_fix_chosen", "fix_withdrawn", "no_evidence",
    "fix_would_fail", "fix_outdated",
    # Findings, and data that is missing
    "continuing", "restatement", "no_resource_metrics", "missing_file", "unknown_file", "summary_failed", "outdated",
    "no_log_lines", "later_release",
    # The work of a model
    "draft", "nothing_found", "left_out", "too_large", "requests_differ", "writing_question", "fix_written",
    # System health
    "reaches_nobody",
]  # fmt: skip

EARLIER_PATTERNS: dict[SentenceKind, str] = {
    "drift": r"may undo a manual fix",
    "unseen": r"^Part of this fix cannot be shown",
    "irreversible": r"cannot be undone",
    "dry_run": r"This is only a dry run, so approving it changes nothing\.",
    "fix_not_allowed": r"^The configuration does not allow the fix for this cause yet:",
    "fix_blocked": r"^The configuration does not allow this fix yet\.",
    "fixes_declined": r"The model chose none of the possible actions\.$",
    "no_fix_chosen": r"No fix was chosen\.",
    "fix_outdated": r"after this fix was proposed\.|has already recovered\.$|The (suspected cause|defect) has changed:",
    "continuing": r"It has not recovered\.",
    "restatement": r"^(No known fault in a dependency explains|Not explained by any fault observed in a dependency)",
    "no_resource_metrics": r"^There are no metrics of the CPU, memory or other resources of",
    "missing_file": r"^there is no ",
    "unknown_file": r"it is not a known file name$",
    "summary_failed": r"^the telemetry could not be summarised",
    "outdated": r"^At an earlier check: ",
    "draft": r"\n\nDrafted by ",
    "nothing_found": r"^(Nothing was found|There are no )",
    "left_out": r"\[\d+ more (lines|metrics) were left out\]$",
    "reaches_nobody": r"^Urgent alerts cannot reach the people on call",
}
"""A regular expression for each kind of sentence that an earlier version stored."""
