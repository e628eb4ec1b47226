"""Formats a cluster report for the terminal. It lists each defect with its fix, followed by any unreadable data."""

from collections.abc import Container, Iterator, Sequence

from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.texts.wording import format_count, join_with_and

from .cluster_report import CheckedCluster, ClusterReport
from .layout import (
    format_defect_lines,
    format_gap_lines,
    format_name_shortlist,
    format_side_note_lines,
    format_terminal_section,
    wrap_paragraph,
)


def format_cluster_report(report: ClusterReport) -> str:
    """Return the report as text without control characters."""
    lines = [
        format_defect_headline(report.defects, is_complete=not report.gaps),
        *format_defect_list(report.defects, has_several=len(report.clusters) > 1),
        *format_terminal_section(
            "Not ready, but no defect was found. These may still be starting", report.not_ready, "-"
        ),
        *format_side_note_lines("Side notes: these defects have no known impact", report.side_notes),
        *format_terminal_section("Missing data", format_gap_lines(report.gaps), "-"),
        *(line for cluster in report.clusters for line in ("", *wrap_paragraph(_read(cluster), ""))),
    ]
    return "\n".join(line.rstrip() for line in lines)


def format_defect_headline(defects: Sequence[Defect], *, is_complete: bool) -> str:
    """Return a sentence that says how many defects were found."""
    if defects:
        return f"Found {format_count(len(defects), 'defect')}."
    if not is_complete:
        return "No defects were found, but the check is incomplete because some data could not be read."
    return "No defects were found in the objects that were read."


def format_defect_list(
    defects: Sequence[Defect], *, has_several: bool, undated: Container[Defect] = ()
) -> Iterator[str]:
    """Yield a numbered list of defects.

    Args:
        has_several: Whether several clusters or accounts were checked.
        undated: The defects whose start is unknown.
    """
    for number, defect in enumerate(defects, 1):
        lead = f"{number}. "
        indent = " " * len(lead)
        yield ""
        yield from wrap_paragraph(defect.what, lead)
        place = f" in account {defect.account}" if defect.account else f" in cluster {defect.cluster}"
        start = "" if defect in undated else f", since {defect.since:%Y-%m-%d %H:%M:%S} UTC"
        about = f"{defect.object}{place * has_several}{start}"
        yield from wrap_paragraph(about, f"{indent}Object:  ")
        if set(defect.affected) - {defect.service}:
            yield from wrap_paragraph(format_name_shortlist(defect.affected), f"{indent}Affects: ")
        yield from format_defect_lines(defect, indent)


def _read(cluster: CheckedCluster) -> str:
    of = f"cluster {cluster.name}" if cluster.name else "the dump"
    counts = join_with_and([f"{kind} ({count:,})" for kind, count in cluster.objects.items()] or ["none"])
    inside = f" Namespaces: {format_name_shortlist(cluster.namespaces)}." if cluster.namespaces else ""
    return f"Checked {of} as of {cluster.at:%Y-%m-%d %H:%M:%S} UTC.{inside} Objects: {counts}."
