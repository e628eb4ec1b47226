"""Formats a diagnosis for the terminal: the cause, what to do, the evidence, and which data was missing."""

from collections import Counter
from collections.abc import Iterator
from datetime import datetime

from incident_commander.core.diagnosis.findings import Diagnosis, Evidence, Hypothesis, Remediation, ReviewedChange
from incident_commander.core.telemetry import Change
from incident_commander.core.terminal.layout import (
    WIDTH,
    format_defect_lines,
    format_gap_lines,
    format_name_shortlist,
    format_side_note_lines,
    format_terminal_section,
    make_line_printable,
    wrap_paragraph,
)
from incident_commander.core.texts.diagnosis_texts import (
    describe_cause_or_lead,
    describe_changed_metric,
    format_quotation_lines,
)
from incident_commander.core.texts.fault_texts import format_hypothesis_phrase
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.core.texts.titles import NO_CAUSE_FOUND, UNCONFIRMED, format_diagnosis_title
from incident_commander.core.texts.wording import add_full_stop, format_count, format_probability, join_sentences
from incident_commander.core.utilities.shortening import shorten_text
from incident_commander.diagnosis.changes.diffs import is_quiet
from incident_commander.telemetry.case_folder import CaseAlert

from .case_report import DiagnosedCase, index_commits_by_reference

__all__ = ["WIDTH", "format_case_report", "make_line_printable"]

_INDENT = 14
_MAX_RULED_OUT, _MAX_REASONS, _MAX_EVIDENCE_LENGTH = 5, 8, 280
_UNLIKELY = 0.01
"""Causes below this probability are listed together on one line."""
_REMEDIES: dict[Remediation, str] = {
    "rollback": "roll back CHANGE",
    "roll-forward": "fix forward CHANGE; a rollback does not restore lost data",
    "config-revert": "restore the settings from before CHANGE",
    "scale": "add capacity to SERVICE",
    "failover": "fail SERVICE over to the standby, or to another provider",
    "reschedule": "restart SERVICE, or move it elsewhere",
    "rotate-cert": "renew the certificate or credential of SERVICE",
    "purge-bad-data": "remove the data that SERVICE cannot read",
    "escalate-upstream": "escalate to the provider of SERVICE; it cannot be fixed from here",
    "feature-flag-disable": "switch off CHANGE",
}


def format_case_report(diagnosed: DiagnosedCase) -> str:
    """Format the diagnosis as text without control characters. All lines except commands wrap at 100 columns."""
    return "\n".join(line.rstrip() for line in _lines(diagnosed))


def _lines(diagnosed: DiagnosedCase) -> Iterator[str]:
    findings, case = diagnosed.findings, diagnosed.case
    diagnosis = findings.diagnosis
    lead = diagnosis.hypotheses[0] if diagnosis.hypotheses else None
    yield from wrap_paragraph(_headline(diagnosed, lead), "")
    if missing := describe_missing_data(diagnosis):
        yield from wrap_paragraph(missing, "")
    yield ""
    if (quotations := format_quotation_lines(diagnosis)) and not (lead and lead.defect):
        yield from _wrap_labelled_text("Observed", add_full_stop("; ".join(quotations)))
    if lead is not None and lead.defect is not None:
        yield from _wrap_labelled_text("Defect" if diagnosis.cause else "Best guess", lead.defect.what)
        yield from format_defect_lines(lead.defect, width=_INDENT + 1)
    elif findings.remediation is not None and diagnosis.cause is not None:
        yield from _wrap_labelled_text("Do", f"{_remedy(findings.remediation, diagnosed)} ({findings.remediation})")
    yield from _wrap_labelled_text("Alert", _alert(case.alert))
    if diagnosis.cause or diagnosis.place:
        yield from _impact(diagnosis, case.alert)
    if lead is not None:
        yield from format_terminal_section("Why", _evidence_lines(lead.evidence), "+")
        # Evidence that clears changes is listed with the changes below.
        against = tuple(each for each in lead.against if each.signal != "changes")
        yield from format_terminal_section("Evidence against it", _evidence_lines(against), "-")
    changed = [
        _short(make_line_printable(describe_changed_metric(each)), _MAX_EVIDENCE_LENGTH)
        for each in diagnosis.also_changed
    ]
    yield from format_terminal_section("What else changed", changed, "-")
    yield from format_terminal_section("Changes ruled out", list(_innocent(diagnosed, lead)), "-")
    yield from format_terminal_section("Other causes considered", list(_others(diagnosis.hypotheses[1:])), "-")
    yield from format_side_note_lines("Side notes: these defects do not explain the alert", diagnosis.side_notes)
    yield from format_terminal_section("Missing data", format_gap_lines(diagnosis.shown_gaps), "-")
    if diagnosis.next_question:
        yield ""
        yield from _wrap_labelled_text("Next step", diagnosis.next_question)
    yield ""
    yield from _data_summary(diagnosed)


def _impact(diagnosis: Diagnosis, alert: CaseAlert) -> Iterator[str]:
    """Yield the lines that name the service that failed first and those that it affects."""
    if diagnosis.first_failing is not None:
        yield from _wrap_labelled_text("First failing", diagnosis.first_failing)
    alerting = [alert.service] if alert.service and diagnosis.has_path else []
    affected = [each for each in dict.fromkeys((*diagnosis.blast_radius, *alerting)) if each != diagnosis.first_failing]
    yield from _wrap_labelled_text(
        "Affected", format_name_shortlist(affected) or "no other service, as far as the data shows"
    )


def _data_summary(diagnosed: DiagnosedCase) -> Iterator[str]:
    """Yield the lines that say how much telemetry was read, and how long that took."""
    observed = diagnosed.case.observations
    points = sum(series.values.size for series in observed.metrics)
    objects = sum(len(found) for state in observed.clusters for found in state.objects.values())
    states = f"{objects:,} Kubernetes objects, " if observed.clusters else ""
    states += f"{sum(len(each.resources) for each in observed.accounts):,} AWS resources, " * bool(observed.accounts)
    if reports := sum(each.report is not None for each in observed.hosts):
        states += f"{format_count(reports, 'host')}, "
    yield from wrap_paragraph(
        f"Looked at {format_count(len(observed.metrics), 'metric')} ({format_count(points, 'sample')}), "
        f"{format_count(len(observed.logs), 'log line')}, {states}{format_count(len(observed.traces), 'span')} "
        f"and {format_count(len(observed.changes), 'change')} in {diagnosed.seconds:.2f} s.",
        "",
    )


def _headline(diagnosed: DiagnosedCase, lead: Hypothesis | None) -> str:
    diagnosis = diagnosed.findings.diagnosis
    if place := diagnosis.place:
        failing = f"{place.service} is failing ({format_probability(place.probability)} confidence)"
        return join_sentences(f"LOCATED: {failing}; the reason is not known.", describe_cause_or_lead(diagnosis))
    if lead is None or diagnosis.cause is None:
        return _inconclusive_headline(diagnosis)
    since = f", since {_clock(lead.onset, diagnosed.case.alert.fired_at)} UTC" if lead.onset is not None else ""
    certainty = f"{diagnosis.verdict.upper()}, {_percent(lead.probability)}"
    return f"{certainty}: {format_diagnosis_title(diagnosis)}{since}{_caused_by(lead, diagnosed)}."


def _inconclusive_headline(diagnosis: Diagnosis) -> str:
    sentence = describe_cause_or_lead(diagnosis) or add_full_stop(NO_CAUSE_FOUND)
    statement = sentence[0].lower() + sentence[1:]
    if statement.startswith(UNCONFIRMED):
        return f"INCONCLUSIVE, unconfirmed lead:{statement.removeprefix(UNCONFIRMED)}"
    return f"INCONCLUSIVE: {statement}"


def _caused_by(lead: Hypothesis, diagnosed: DiagnosedCase) -> str:
    """Describe the change that caused the incident, including its author and its effect."""
    if lead.change is None:
        is_known = not any(gap.signal == "changes" for gap in diagnosed.findings.diagnosis.gaps)
        return "; no reported change explains it" if is_known and not lead.defect else ""
    change = _causing_change(lead.change, diagnosed)
    if change is None:
        return f", after {lead.change}"
    by = f" by {change.author}" if change.author else ""
    read = _review_of(lead, diagnosed)
    does = f": it {_short(read.does, _MAX_EVIDENCE_LENGTH)}" if read is not None and read.does else ""
    return f', from {_format_change_name(change)}{by} ("{_short(change.summary)}"{does})'


def _causing_change(reference: str, diagnosed: DiagnosedCase) -> Change | None:
    changes = diagnosed.case.observations.changes
    named = index_commits_by_reference(changes).get(reference)
    return named or next((each for each in changes if each.reference == reference), None)


def _review_of(lead: Hypothesis, diagnosed: DiagnosedCase) -> ReviewedChange | None:
    reviews = diagnosed.findings.reviews
    return next((each for each in reviews if each.convicted and each.change.reference == lead.change), None)


def _remedy(remediation: Remediation, diagnosed: DiagnosedCase) -> str:
    """Describe what to do, with the service and the change filled in."""
    lead = diagnosed.findings.diagnosis.hypotheses[0]
    change = _causing_change(lead.change, diagnosed) if lead.change is not None else None
    read = _review_of(lead, diagnosed)
    where = f" at {read.service}" if read is not None and read.service is not None else ""
    named = f"{_format_change_name(change)}{where}" if change is not None else lead.change or "the change"
    return _REMEDIES[remediation].replace("SERVICE", lead.service).replace("CHANGE", named)


def _others(hypotheses: tuple[Hypothesis, ...]) -> Iterator[str]:
    """Yield the remaining causes with their probabilities. Very unlikely causes share one line."""
    likely = [each for each in hypotheses if each.probability >= _UNLIKELY]
    yield from (
        f"{_percent(each.probability)}: {each.defect.what if each.defect else format_hypothesis_phrase(each)}"
        for each in likely
    )
    if len(likely) < len(hypotheses):
        yield "under 1%: " + ", ".join(
            format_hypothesis_phrase(each) for each in hypotheses if each.probability < _UNLIKELY
        )


def _innocent(diagnosed: DiagnosedCase, lead: Hypothesis | None) -> Iterator[str]:
    """Yield the most suspicious changes that were ruled out, each with the reason, and a line that counts the others.

    Changes that affect running code and were made before the alert are listed first. Ties are broken in favour of
    changes to the affected service, and then of changes closest to the start of the problem.
    """
    day = diagnosed.case.alert.fired_at
    began = lead.onset if lead is not None and lead.onset is not None else day
    innocent: dict[str, ReviewedChange] = {}
    for review in diagnosed.findings.reviews:
        guilty = review.convicted or (lead is not None and review.change.reference == lead.change)
        if not guilty and review.service is not None:
            innocent.setdefault(review.change.reference, review)

    def suspicion(review: ReviewedChange) -> tuple[bool, bool, float]:
        at = review.change.at
        elsewhere = lead is not None and review.service != lead.service
        return at > day or _nothing_runs(review.change), elsewhere, abs((at - began).total_seconds())

    ordered = sorted(innocent.values(), key=suspicion)
    for review in ordered[:_MAX_RULED_OUT]:
        where = f" on {review.service}" if review.service else ""
        reason = _short(review.reason, _MAX_EVIDENCE_LENGTH)
        yield f"{_format_change_name(review.change)}{where}, {_clock(review.change.at, day)}: {reason}"
    others = Counter(_group(review, began, lead) for review in ordered[_MAX_RULED_OUT:])
    if others:
        kinds = ", ".join(f"{count} {kind}" for kind, count in others.most_common())
        yield f"and {others.total()} more: {kinds}"


def _group(review: ReviewedChange, began: datetime, lead: Hypothesis | None) -> str:
    """Return the summary group for a change that is not listed individually."""
    if _nothing_runs(review.change):
        return "in docs or tests only"
    if review.change.at > began:
        return "after the onset"
    if lead is not None and review.service != lead.service:
        return "on other services"
    return f"earlier on {review.service}"


def _nothing_runs(change: Change) -> bool:
    return bool(change.files) and all(is_quiet(path) for path in change.files)


def _evidence_lines(pieces: tuple[Evidence, ...]) -> list[str]:
    """Return the evidence as lines in the given order, omitting text that an earlier piece of evidence already
    contains.
    """
    seen_texts: list[str] = []
    lines: list[str] = []
    for each in pieces:
        if not any(each.what in before for before in seen_texts):
            what = each.what
            for before in seen_texts:
                what = what.replace(f" {before}", "")
            seen_texts.append(each.what)
            lines.append(f"{each.signal}: {_short(what, _MAX_EVIDENCE_LENGTH)}")
    more = len(lines) - _MAX_REASONS
    return lines if more <= 1 else [*lines[:_MAX_REASONS], f"and {more} weaker ones (see --json)"]


def _format_change_name(change: Change) -> str:
    sha = len(change.reference) >= 20 and change.reference.isalnum()
    return f"{change.kind} {change.reference[:10] if sha else change.reference}"


def _alert(alert: CaseAlert) -> str:
    observed = "" if alert.observed is None else f" at {alert.observed:g}"
    limit = "" if alert.threshold is None else f" (limit {alert.threshold:g})"
    name = alert.metric or _short(alert.summary, _MAX_EVIDENCE_LENGTH)
    what = " ".join(filter(None, (alert.service, name))) or "an alert"
    return f"{what}{observed}{limit}, fired {alert.fired_at:%Y-%m-%d %H:%M:%S} UTC, {alert.severity}".rstrip(", ")


def _percent(probability: float) -> str:
    """Format a probability as a whole percentage, never rounding to 0% or 100%."""
    return "over 99%" if probability > 0.99 else "under 1%" if probability < 0.01 else f"{probability * 100:.0f}%"


def _clock(moment: datetime, day: datetime) -> str:
    return f"{moment:%H:%M:%S}" if moment.date() == day.date() else f"{moment:%Y-%m-%d %H:%M:%S}"


def _short(text: str, characters: int = 70) -> str:
    first = (text.splitlines() or [""])[0]
    return shorten_text(first, characters, "...", counts_mark=True)


def _wrap_labelled_text(label: str, text: str) -> Iterator[str]:
    yield from wrap_paragraph(text, f"{label}:".ljust(_INDENT + 1))
