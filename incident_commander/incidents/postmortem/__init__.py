"""Writes a blameless postmortem in Markdown from an incident's ledger events.

Each section has a length limit, so that the document and its chart fit on two pages for any incident.
"""

from .cause import root_cause, with_model_title
from .document import confidentiality, postmortem
from .fix import what_fixed_it
from .markdown import plain
from .tasks import follow_ups

__all__ = ["confidentiality", "follow_ups", "plain", "postmortem", "root_cause", "what_fixed_it", "with_model_title"]
