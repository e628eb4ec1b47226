"""Writes the results of the AWS tools, and the list of what is allowed, as sections for a model."""

import re
import textwrap
from collections.abc import Iterator, Sequence

from incident_commander.core.aws.lookups.calls import ListedCall, load_allowed_calls
from incident_commander.core.aws.lookups.results import AwsLookup
from incident_commander.llm.investigation.citations import Section

_LINE_LENGTH = 420
"""The length at which a record is wrapped. With the record's first field in front, a line can still be cited whole."""
_BETWEEN_FIELDS = re.compile(r"(?<=,) ")
_MAX_SUBJECT_LENGTH = 160
_MAX_WHOLE_LINES = 4
"""A record with more lines than this is reduced to the lines that match a search."""


def build_result_section(lookup: AwsLookup, what: str, containing: str) -> Section:
    """Return the records of a lookup that match a search. `what` describes them in a few words."""
    findings, name = lookup.findings, f"lookup of {what} in AWS"
    origin = f"Read in {lookup.account}, {lookup.region}, at {lookup.at:%Y-%m-%d %H:%M:%S}. All times are UTC."
    if findings.gap:
        return Section(name, [f"This could not be read, so it is unknown. {findings.gap}"], is_evidence=False)
    if findings.missing:
        return Section(name, [findings.missing], notes=[origin])
    notes = [origin, *findings.notes]
    if not findings.records:
        lines = [] if findings.notes else [f"AWS returned an empty result for {what}."]
        return Section(name, lines, notes=notes, repeats_arguments=False)
    lines = [line for record in findings.records for line in _matching_lines(record, containing)]
    if containing:
        notes.append(f"Only what matches `containing` is shown. Records before that search: {len(findings.records)}.")
    return Section(name, lines, notes=notes, repeats_arguments=False)


def build_refusal_section(reason: str, allowed: Sequence[str] = ()) -> Section:
    """Return why a request has no result, and what the model can ask for instead."""
    return Section("no result", [reason, *allowed], is_evidence=False, is_citable=False)


def describe_lookup_services() -> list[str]:
    """Describe the services that have listed calls."""
    return [f"{name}: {service.title}" for name, service in load_allowed_calls().services.items()]


def describe_lookup_calls(service: str, only: str = "") -> list[str]:
    """Describe the calls of a service, or only one of them."""
    listed = load_allowed_calls()
    calls = {name: call for name, call in listed.calls_of(service).items() if only in ("", name)}
    lines = ["A parameter with * is required, and one with [] is a list."]
    if filters := listed.services[service].filters:
        lines.append(f'Filters is [{{"Name": ..., "Values": [...]}}], with these names: {", ".join(filters)}.')
    return [*lines, *(_call_line(name, call) for name, call in calls.items())]


def _call_line(name: str, call: ListedCall) -> str:
    parameters = ", ".join((*(f"{parameter}*" for parameter in call.required), *call.optional))
    return f"{name}({parameters}): {call.what}" + (f"; {call.hint}" if call.hint else "")


def _matching_lines(record: str, containing: str) -> Iterator[str]:
    """Wrap a record, if it matches a search. Each further line begins with the record's first field."""
    if not _matches(record, containing):
        return
    first, *further = _wrap_record(record)
    if len(further) >= _MAX_WHOLE_LINES:
        further = [line for line in further if _matches(line, containing)] or further
    subject = record.partition(", ")[0][:_MAX_SUBJECT_LENGTH]
    yield first
    yield from (f"  ({subject}) {line}" for line in further)


def _wrap_record(record: str) -> list[str]:
    """Split a record between its fields, so that a quotation of one field never spans two lines."""
    lines = [""]
    for field in _BETWEEN_FIELDS.split(record):
        if len(lines[-1]) + len(field) < _LINE_LENGTH:
            lines[-1] = f"{lines[-1]} {field}".lstrip()
        else:
            lines += textwrap.wrap(field, _LINE_LENGTH, break_on_hyphens=False)
    return list(filter(None, lines)) or [""]


def _matches(text: str, containing: str) -> bool:
    lower = text.casefold()
    return any(all(word in lower for word in choice.split()) for choice in containing.casefold().split("|"))
