"""Quotes a measured line that a model cites for its cause, because a kind of fault alone can mislead.

The line is copied from the telemetry that the model was shown, so it has none of the model's words.
"""

import re

from ..llm.investigation import CALL_SEPARATOR, Citation
from ..marks import mark_text
from ..privacy.redaction import redact_text
from ..record import IncidentRecord
from ..texts.fault_texts import get_fault_text
from ..texts.wording import format_as_one_line
from .cause import select_cause_events
from .model import Story

MAX_CITED_CHARACTERS = 240
"""Enough for the reason in an error message. The page has the whole line."""
MEASURED_SOURCES = frozenset(
    (
        "changed metrics, largest first", "slight or older changes in metrics", "metrics", "traces",
        "errors and warnings", "other log lines that began, stopped or changed", "log lines",
        "defects in clusters and AWS accounts", "unusual states on hosts",
    )
)  # fmt: skip
"""The stored names of the sections and tools whose lines may be sent. None of them can hold a diff or a file."""

_LEVEL_AND_COUNTS = re.compile(r"[A-Z]+ \([^)]*\) ")
"""Matches what is put before the message of a log line for the model."""


def describe_cited_evidence(record: IncidentRecord, story: Story) -> str:
    """Return a sentence with the line, or an empty string unless the story tells a cause that only a model found.

    Pass the record as its reader may see it, so that it has only the citations of the reader's services.
    """
    if story.cause.found_by != "model":
        return ""
    opinion = (select_cause_events(record) if story.fix.state == "fixed" else record).model_opinion
    if opinion is None or any(get_fault_text(told.fault).withheld for told in (*opinion.faults, opinion.found) if told):
        return ""  # The details of a confidential cause are only on the page.
    measured = [cited for cited in opinion.conclusion.citations if _is_measured(cited)]
    if not measured:
        return ""
    cited = min(measured, key=lambda cited: cited.service != story.cause.service)
    line = cited.line.partition(": ")[2]
    counts = _LEVEL_AND_COUNTS.match(line)
    quoted = format_as_one_line(redact_text(line[counts.end() :] if counts else line), MAX_CITED_CHARACTERS)
    # The mark and the verb both tell whose line it is, so that a stored copy is hidden from other teams.
    quotation = mark_text("quotation", f'"{quoted}"', cited.service or "")
    return f"Evidence that the model cites: {cited.service} {'logged' if counts else 'reported'} {quotation}."


def _is_measured(cited: Citation) -> bool:
    return cited.service is not None and cited.source.partition(CALL_SEPARATOR)[0] in MEASURED_SOURCES
