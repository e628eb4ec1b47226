"""Puts the services, their calls and their telemetry into words, for the terminal and the Setup page."""

from collections.abc import Sequence

from incident_commander.core.telemetry import Gap, Inference
from incident_commander.core.terminal.layout import wrap_paragraph
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import format_as_one_line
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.web.setup.corrections import TopologyClaim
from incident_commander.web.setup.coverage import (
    COSTS,
    HOW_TO_ADD_SERVICES,
    MAX_SHOWN_ITEMS,
    MAX_SHOWN_SERVICES,
    UNREADABLE,
    Coverage,
    ServiceCoverage,
)

CONFIRMING = "The conditions of your policy use only the items that you confirm or correct."
_NO_SERVICES = f"No service was found in the telemetry of the last hour. {HOW_TO_ADD_SERVICES}"
_MAX_NAME_LENGTH = 80


def format_coverage(coverage: Coverage, advice: Sequence[Gap] = ()) -> str:
    """Format the coverage as a table, followed by the graph, the consequences of missing telemetry and any errors.

    Args:
        advice: Problems with the sources' configuration, which did not make a reading fail.
    """
    problems = [
        format_as_one_line(f"{gap.signal}: {gap.reason}; {gap.remedy}", 2000) for gap in (*coverage.gaps, *advice)
    ]
    graph = format_call_graph_lines(coverage, reasons=True)
    if coverage.services:
        costs = [f"Without {kind}: {cost}." for kind, cost in coverage.costs.items()]
        parts = [_table(coverage), graph, costs, problems]
    else:
        parts = [[UNREADABLE if coverage.failures else _NO_SERVICES], problems, graph]
    return "\n\n".join("\n".join(part) for part in parts if part)


def _table(coverage: Coverage) -> list[str]:
    rows = [("service", (*COSTS, "probe"))]
    for each in coverage.services[:MAX_SHOWN_SERVICES]:
        cells = (*(kind in each.read for kind in COSTS), each.is_probed)
        rows.append(
            (format_as_one_line(each.service, _MAX_NAME_LENGTH), tuple("yes" if cell else "-" for cell in cells))
        )
    width = max(len(name) for name, _ in rows)
    return [f"{name:{width}}  {' '.join(f'{cell:8}' for cell in cells)}".rstrip() for name, cells in rows]


def format_call_graph_lines(coverage: Coverage, *, reasons: bool = False) -> list[str]:
    """Format each service with its calls for the terminal, followed by the machines and the ignored names."""
    lines: list[str] = []
    for each in coverage.services[:MAX_SHOWN_SERVICES]:
        lines += ("", f"{format_as_one_line(each.service, _MAX_NAME_LENGTH)} ({describe_service_kind(each)})")
        lines += (line for fact in list_service_facts(each, coverage) for line in wrap_paragraph(fact, "  "))
        shown = [of for of in each.inferred[:MAX_SHOWN_ITEMS] if reasons and TopologyClaim(*of.key).is_lasting]
        lines += (line for of in shown for line in wrap_paragraph(describe_inferred_item(of), "    - "))
    lines += (line for fact in describe_non_services(coverage) for line in ("", *wrap_paragraph(fact, "")))
    return lines[1:] + [
        line for why in explain_ignored_names(coverage) if reasons for line in wrap_paragraph(why, "    - ")
    ]


def describe_service_kind(service: ServiceCoverage) -> str:
    """Return a service's kind and machines, such as `database on db-1`."""
    kind = "unknown kind" if service.kind == "unknown" else service.kind
    return (
        f"{kind} on {format_as_one_line(format_shortened_list(service.machines, MAX_SHOWN_ITEMS), 500)}"
        if service.machines
        else kind
    )


def list_service_facts(service: ServiceCoverage, coverage: Coverage) -> list[str]:
    """Return sentences about a service's calls, its other names and what is measured of it."""
    assumed = {(each.service, each.value) for each in coverage.topology.inferred if each.is_assumed}
    name, read = service.service, [kind.replace("cpu", "CPU") for kind in service.read if kind != "calls"]
    probe = ["a probe" if read else "only a probe, which does not show real requests"] if service.is_probed else []
    lists = {
        "Calls": [other + " (assumed)" * ((name, other) in assumed) for other in service.dependencies],
        "Called by": [other + " (assumed)" * ((other, name) in assumed) for other in service.callers],
        "Other names": list(service.aliases),
        "Group": list(service.groups),
        "Measured": [*read, *probe] or ["none of the main signals"],
    }
    return _sentences(lists)


def describe_non_services(coverage: Coverage) -> list[str]:
    """Return sentences about what is not shown as a service."""
    members = sorted((group, each.service) for each in coverage.services for group in each.groups)
    lists: dict[str, list[str]] = group_pairs((f"Services in the group {group}", name) for group, name in members)
    lists = dict(list(lists.items())[:MAX_SHOWN_ITEMS])
    lists |= {"Machines": [each.name for each in coverage.machines], "Ignored names": list(coverage.ignored)}
    more = (
        f"Only {MAX_SHOWN_SERVICES} of {len(coverage.services):,} services are shown; "
        "doctor --services --json lists all."
    )
    return [more] * (len(coverage.services) > MAX_SHOWN_SERVICES) + _sentences(lists)


def explain_ignored_names(coverage: Coverage) -> list[str]:
    """Return the reason for each name that was recognised as a monitoring tool."""
    return [
        format_as_one_line(f"{name}: {why}", 500)
        for name, why in list(coverage.ignored.items())[:MAX_SHOWN_ITEMS]
        if why
    ]


def describe_inferred_item(of: Inference) -> str:
    """Return an inferred item with its reason."""
    return format_as_one_line(f"{TopologyClaim(*of.key)}{' (assumed)' * of.is_assumed}. {of.reason}", 500)


def _sentences(lists: dict[str, list[str]]) -> list[str]:
    return [
        format_as_one_line(f"{title}: {format_shortened_list(names, MAX_SHOWN_ITEMS)}.", 2000)
        for title, names in lists.items()
        if names
    ]
