"""Builds the block about related incidents and their fixes. It is read for each question, because fixes move fast."""

from collections.abc import Awaitable, Callable, Sequence

from .citations import Section

ReadRelated = Callable[[], Awaitable[Sequence[str]]]

_NOTE = "An earlier conclusion can be wrong. A fix can take minutes to show in averaged metrics and in alerts."


async def read_related_section(read: ReadRelated | None) -> Section:
    """Return the block, which may be empty. It is no evidence, so that one conclusion cannot support another."""
    lines = await read() if read else ()
    return Section("fixes so far, and related incidents", lines, is_evidence=False, notes=[_NOTE] if lines else [])
