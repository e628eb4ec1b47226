"""Formats a cluster report for the terminal. It lists each defect with its fix, followed by any unreadable data."""

from collections.abc import Iterator, Sequence

from ..domain.findings import Defect
from ..domain.telemetry import Gap
from ..domain.texts.wording import counted, listed
from .cluster_report import CheckedCluster, ClusterReport
from .terminal import defect_lines, gap_lines, section, shortlist, side_note_lines, wrapped


def cluster_text(report: ClusterReport) -> str:
    """Return the report as text without control characters."""
    read = [_read(each) for each in report.clusters]
    return report_text(report.defects, report.side_notes, report.gaps, read, report.not_ready)


def report_text(
    defects: Sequence[Defect],
    side_notes: Sequence[Defect],
    gaps: Sequence[Gap],
    read: Sequence[str],
    not_ready: Sequence[str] = (),
) -> str:
    """Return the result of checking clusters or AWS accounts. `read` has a summary of each."""
    lines = [
        *_defects(defects, is_complete=not gaps, has_several=len(read) > 1),
        *section("Not ready, but no defect was found. These may still be starting", not_ready, "-"),
        *side_note_lines("Side notes: these defects have no known impact", side_notes),
        *section("Missing data", gap_lines(gaps), "-"),
        *(line for each in read for line in ("", *wrapped(each, ""))),
    ]
    return "\n".join(line.rstrip() for line in lines)


def _defects(defects: Sequence[Defect], *, is_complete: bool, has_several: bool) -> Iterator[str]:
    if defects:
        yield f"Found {counted(len(defects), 'defect')}."
    elif not is_complete:
        yield "No defects were found, but the check is incomplete because some data could not be read."
    else:
        yield "No defects were found in the objects that were read."
    for number, defect in enumerate(defects, 1):
        lead = f"{number}. "
        indent = " " * len(lead)
        yield ""
        yield from wrapped(defect.what, lead)
        place = f" in account {defect.account}" if defect.account else f" in cluster {defect.cluster}"
        about = f"{defect.object}{place * has_several}, since {defect.since:%Y-%m-%d %H:%M:%S} UTC"
        yield from wrapped(about, f"{indent}Object:  ")
        if set(defect.affected) - {defect.service}:
            yield from wrapped(shortlist(defect.affected), f"{indent}Affects: ")
        yield from defect_lines(defect, indent)


def _read(cluster: CheckedCluster) -> str:
    of = f"cluster {cluster.name}" if cluster.name else "the dump"
    counts = listed([f"{kind} ({count:,})" for kind, count in cluster.objects.items()] or ["none"])
    inside = f" Namespaces: {shortlist(cluster.namespaces)}." if cluster.namespaces else ""
    return f"Checked {of} as of {cluster.at:%Y-%m-%d %H:%M:%S} UTC.{inside} Objects: {counts}."
