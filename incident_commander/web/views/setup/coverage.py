"""Puts the services, their calls and their telemetry into words, for the terminal and the Setup page."""

from collections.abc import Sequence

from incident_commander.core.telemetry import Gap, Inference
from incident_commander.core.texts.messages import some_of
from incident_commander.core.texts.wording import one_line
from incident_commander.web.setup.corrections import Claim
from incident_commander.web.setup.coverage import (
    COSTS,
    HOW_TO_ADD_SERVICES,
    MOST_ITEMS,
    MOST_SERVICES,
    UNREADABLE,
    Coverage,
    ServiceCoverage,
)

from ..terminal.layout import wrapped

CONFIRMING = "The conditions of your policy use only the items that you confirm or correct."
_NO_SERVICES = f"No service was found in the telemetry of the last hour. {HOW_TO_ADD_SERVICES}"
_LONGEST_NAME = 80


def coverage_text(coverage: Coverage, advice: Sequence[Gap] = ()) -> str:
    """Format the coverage as a table, followed by the graph, the consequences of missing telemetry and any errors.

    Args:
        advice: Problems with the sources' configuration, which did not make a reading fail.
    """
    problems = [one_line(f"{gap.signal}: {gap.reason}; {gap.remedy}", 2000) for gap in (*coverage.gaps, *advice)]
    graph = graph_lines(coverage, reasons=True)
    if coverage.services:
        costs = [f"Without {kind}: {cost}." for kind, cost in coverage.costs.items()]
        parts = [_table(coverage), graph, costs, problems]
    else:
        parts = [[UNREADABLE if coverage.failures else _NO_SERVICES], problems, graph]
    return "\n\n".join("\n".join(part) for part in parts if part)


def _table(coverage: Coverage) -> list[str]:
    rows = [("service", (*COSTS, "probe"))]
    for each in coverage.services[:MOST_SERVICES]:
        cells = (*(kind in each.read for kind in COSTS), each.is_probed)
        rows.append((one_line(each.service, _LONGEST_NAME), tuple("yes" if cell else "-" for cell in cells)))
    width = max(len(name) for name, _ in rows)
    return [f"{name:{width}}  {' '.join(f'{cell:8}' for cell in cells)}".rstrip() for name, cells in rows]


def graph_lines(coverage: Coverage, *, reasons: bool = False) -> list[str]:
    """Format each service with its calls for the terminal, followed by the machines and the ignored names."""
    lines: list[str] = []
    for each in coverage.services[:MOST_SERVICES]:
        lines += ("", f"{one_line(each.service, _LONGEST_NAME)} ({kind_text(each)})")
        lines += (line for fact in facts_of(each, coverage) for line in wrapped(fact, "  "))
        shown = [of for of in each.inferred[:MOST_ITEMS] if reasons and Claim(*of.key).is_lasting]
        lines += (line for of in shown for line in wrapped(reason_text(of), "    - "))
    lines += (line for fact in others_of(coverage) for line in ("", *wrapped(fact, "")))
    return lines[1:] + [line for why in ignored_reasons(coverage) if reasons for line in wrapped(why, "    - ")]


def kind_text(service: ServiceCoverage) -> str:
    """Return a service's kind and machines, such as `database on db-1`."""
    kind = "unknown kind" if service.kind == "unknown" else service.kind
    return f"{kind} on {one_line(some_of(service.machines, MOST_ITEMS), 500)}" if service.machines else kind


def facts_of(service: ServiceCoverage, coverage: Coverage) -> list[str]:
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


def others_of(coverage: Coverage) -> list[str]:
    """Return sentences about what is not shown as a service."""
    lists: dict[str, list[str]] = {}
    for group, name in sorted((group, each.service) for each in coverage.services for group in each.groups):
        lists.setdefault(f"Services in the group {group}", []).append(name)
    lists = dict(list(lists.items())[:MOST_ITEMS])
    lists |= {"Machines": [each.name for each in coverage.machines], "Ignored names": list(coverage.ignored)}
    more = f"Only {MOST_SERVICES} of {len(coverage.services):,} services are shown; doctor --services --json lists all."
    return [more] * (len(coverage.services) > MOST_SERVICES) + _sentences(lists)


def ignored_reasons(coverage: Coverage) -> list[str]:
    """Return the reason for each name that was recognised as a monitoring tool."""
    return [one_line(f"{name}: {why}", 500) for name, why in list(coverage.ignored.items())[:MOST_ITEMS] if why]


def reason_text(of: Inference) -> str:
    """Return an inferred item with its reason."""
    return one_line(f"{Claim(*of.key)}{' (assumed)' * of.is_assumed}. {of.reason}", 500)


def _sentences(lists: dict[str, list[str]]) -> list[str]:
    return [one_line(f"{title}: {some_of(names, MOST_ITEMS)}.", 2000) for title, names in lists.items() if names]
