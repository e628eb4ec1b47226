"""Tells the admin what the probe found on a host that was just connected."""

from incident_commander.core.health import HealthRow
from incident_commander.core.hosts import HostReport
from incident_commander.core.texts.wording import format_as_one_line, join_with_and

from ..client.ssm_documents import PROBE_PATH
from ..doctor import list_allowed_actions, list_report_problems

MAX_NAMED_SERVICES = 8
MAX_SERVICE_NAME_CHARACTERS = 40


def describe_new_host(name: str, report: HostReport) -> str:
    """Return sentences about a host's services, and about the fixes that its policy file allows."""
    return f"{_describe_services(name, report)} {_describe_fixes(report)}"


def list_report_warnings(name: str, report: HostReport) -> tuple[HealthRow, ...]:
    """Return a row with what the probe cannot read or do on a host, if there is anything."""
    problems = "; ".join(list_report_problems(report))
    return (HealthRow(name=f"host {name}", state="degraded", detail=problems),) if problems else ()


def _describe_services(name: str, report: HostReport) -> str:
    listening = {listener.service for listener in report.listeners}
    services = sorted(report.services, key=lambda service: (not service.is_listed, service.name not in listening))
    names = [format_as_one_line(service.name, MAX_SERVICE_NAME_CHARACTERS) for service in services]
    if not names:
        return f"The host probe found no services on {name}."
    if len(names) > MAX_NAMED_SERVICES:
        names[MAX_NAMED_SERVICES:] = [f"{len(names) - MAX_NAMED_SERVICES} more"]
    return f"The host probe found {join_with_and(names)} on {name}."


def _describe_fixes(report: HostReport) -> str:
    fixes = [format_as_one_line(action, MAX_SERVICE_NAME_CHARACTERS) for action in list_allowed_actions(report)]
    if not fixes:
        return f"The host allows no fixes yet. To allow some, run `sudo {PROBE_PATH} suggest` on it."
    return f"The host allows these fixes: {join_with_and(fixes)}. Choose which of them may run in the step Fixes."
