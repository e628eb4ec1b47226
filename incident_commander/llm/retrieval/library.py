"""Searches local documents (runbooks and outcomes of past incidents) with BM25."""

import math
import re
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path

from incident_commander.core.files.text import decode_and_clean_text
from incident_commander.core.llm.requests import Asked, Passage

from .vectors import split_search_words

Documents = Callable[[Asked], Awaitable[Sequence[Passage]]]

_K1, _B = 1.2, 0.75
"""The default BM25 parameters from Robertson and Zaragoza, The Probabilistic Relevance Framework (2009), section 3.5.
"""


def rank_passages(query: str, documents: Sequence[Passage], limit: int) -> tuple[Passage, ...]:
    """Return the documents that share words with a query, ranked by BM25, each with its score."""
    held = [Counter(split_search_words(f"{each.title} {each.text}")) for each in documents]
    lengths = [counts.total() for counts in held]
    if not any(lengths):
        return ()
    mean = sum(lengths) / len(lengths)
    scores = [0.0] * len(held)
    for word in sorted(set(split_search_words(query))):
        having = sum(1 for counts in held if word in counts)
        rare = math.log(1 + (len(held) - having + 0.5) / (having + 0.5))
        for index, counts in enumerate(held):
            often = counts[word]
            scores[index] += rare * often * (_K1 + 1) / (often + _K1 * (1 - _B + _B * lengths[index] / mean))
    ranked = sorted(range(len(held)), key=lambda index: (-scores[index], index))
    found = [documents[index].model_copy(update={"score": scores[index]}) for index in ranked if scores[index] > 0]
    return tuple(found[:limit])


def load_runbook_passages(folder: Path) -> tuple[Passage, ...]:
    """Return the sections of all Markdown files in a folder, each as a passage with its file and headings."""
    found: list[Passage] = []
    for path in sorted(each for each in folder.glob("**/*.md") if each.is_file()):
        for headings, lines in _sections(decode_and_clean_text(path.read_bytes())):
            if text := "\n".join(lines).strip():
                title = ": ".join((path.stem, *headings.values()))
                found.append(Passage(title=title, text=text, where=str(path.relative_to(folder))))
    return tuple(found)


def _sections(markdown: str) -> list[tuple[dict[int, str], list[str]]]:
    """Split Markdown into sections. Return each section's enclosing headings, by level, and its lines.

    A `#` comment in a code block is not treated as a heading.
    """
    sections, fence = [(dict[int, str](), list[str]())], ""
    for line in markdown.splitlines():
        if (mark := re.match(r"\s*(```+|~~~+)[^`]*$", line)) and mark[1].startswith(fence):
            fence = "" if fence else mark[1]
        if fence or not line.startswith("#"):
            sections[-1][1].append(line)
            continue
        level = len(line) - len(line.lstrip("#"))
        above = {own: heading for own, heading in sections[-1][0].items() if own < level}
        sections.append(({**above, level: line.lstrip("# ").strip()}, []))
    return sections
