"""Formats a cluster report for the terminal. It lists each defect with its fix, followed by any unreadable data."""

from collections.abc import Container, Iterator, Sequence

from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.texts.wording import counted, listed

from .cluster_report import CheckedCluster, ClusterReport
from .layout import defect_lines, gap_lines, section, shortlist, side_note_lines, wrapped


def cluster_text(report: ClusterReport) -> str:
    """Return the report as text without control characters."""
    lines = [
        headline(report.defects, is_complete=not report.gaps),
        *defect_list(report.defects, has_several=len(report.clusters) > 1),
        *section("Not ready, but no defect was found. These may still be starting", report.not_ready, "-"),
        *side_note_lines("Side notes: these defects have no known impact", report.side_notes),
        *section("Missing data", gap_lines(report.gaps), "-"),
        *(line for cluster in report.clusters for line in ("", *wrapped(_read(cluster), ""))),
    ]
    return "\n".join(line.rstrip() for line in lines)


def headline(defects: Sequence[Defect], *, is_complete: bool) -> str:
    """Return a sentence that says how many defects were found."""
    if defects:
        return f"Found {counted(len(defects), 'defect')}."
    if not is_complete:
        return "No defects were found, but the check is incomplete because some data could not be read."
    return "No defects were found in the objects that were read."


def defect_list(defects: Sequence[Defect], *, has_several: bool, undated: Container[Defect] = ()) -> Iterator[str]:
    """Yield a numbered list of defects.

    Args:
        has_several: Whether several clusters or accounts were checked.
        undated: The defects whose start is unknown.
    """
    for number, defect in enumerate(defects, 1):
        lead = f"{number}. "
        indent = " " * len(lead)
        yield ""
        yield from wrapped(defect.what, lead)
        place = f" in account {defect.account}" if defect.account else f" in cluster {defect.cluster}"
        start = "" if defect in undated else f", since {defect.since:%Y-%m-%d %H:%M:%S} UTC"
        about = f"{defect.object}{place * has_several}{start}"
        yield from wrapped(about, f"{indent}Object:  ")
        if set(defect.affected) - {defect.service}:
            yield from wrapped(shortlist(defect.affected), f"{indent}Affects: ")
        yield from defect_lines(defect, indent)


def _read(cluster: CheckedCluster) -> str:
    of = f"cluster {cluster.name}" if cluster.name else "the dump"
    counts = listed([f"{kind} ({count:,})" for kind, count in cluster.objects.items()] or ["none"])
    inside = f" Namespaces: {shortlist(cluster.namespaces)}." if cluster.namespaces else ""
    return f"Checked {of} as of {cluster.at:%Y-%m-%d %H:%M:%S} UTC.{inside} Objects: {counts}."
