"""Formats a cluster report for the terminal. It lists each defect with its fix, followed by any unreadable data."""

from incident_commander.core.terminal.layout import (
    format_defect_headline,
    format_defect_list,
    format_gap_lines,
    format_name_shortlist,
    format_side_note_lines,
    format_terminal_section,
    wrap_paragraph,
)
from incident_commander.core.texts.wording import join_with_and

from .report import CheckedCluster, ClusterReport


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


def _read(cluster: CheckedCluster) -> str:
    of = f"cluster {cluster.name}" if cluster.name else "the dump"
    counts = join_with_and([f"{kind} ({count:,})" for kind, count in cluster.objects.items()] or ["none"])
    inside = f" Namespaces: {format_name_shortlist(cluster.namespaces)}." if cluster.namespaces else ""
    return f"Checked {of} as of {cluster.at:%Y-%m-%d %H:%M:%S} UTC.{inside} Objects: {counts}."
