"""Reports the failures of operators, as the reason for another defect or as a defect of their own."""

from collections.abc import Iterator
from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.kubernetes import KINDS, Autoscaler, Custom, KubernetesService, Namespace
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.kubernetes.workloads import Managed
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.diagnosis.defects.detected import CERTAIN, LATENT, POSSIBLE, PROBABLE, DetectedDefect

from ..errors import classify_error_fault
from ..kubectl import format_object_command
from ..operator_reports import OperatorReport
from ..operators import Operators
from ..used_objects import get_object_key, list_object_and_owner_keys, list_used_volumes
from ..view import InspectedCluster

_MAX_QUOTED_REPORTS = 3
"""The maximum number of reports in a description. Those closest to the cause are kept."""


def failing_operator(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find custom resources, and objects that a workload uses, that have a failing condition or a repeated warning."""
    operators = cluster.index(Operators)
    failures = operators.failures(each for each in operators.objects if operators.is_current(each))
    if not failures:
        return
    dependents = group_pairs(
        (get_object_key(report.about), app) for app in cluster.apps for report in operators.reports_behind(app)
    )
    for report in failures:
        users = dependents.get(get_object_key(report.about), [])
        if users or report.about.kind not in KINDS:
            yield _operator_defect(report, users, operators)


def add_operator_reports(defect: DetectedDefect, operators: Operators) -> DetectedDefect:
    """Add what operators report about the object that a defect is about, or about a workload that fails."""
    if isinstance(defect.about, Namespace) and (reports := operators.of_apis_in(defect.what)):
        return replace(_quoting(defect, reports), fix=_fix(reports[0].about))
    app = defect.app
    if app is None or defect.quotes or not operators.objects:
        return defect
    reports = _select_undescribed_reports(_reports_about(defect, operators), defect)
    if isinstance(defect.about, Autoscaler) and (api_reports := operators.of_apis_in(defect.what)):
        reports = [*api_reports, *reports]
        defect = _attributed_to_api(defect, app, api_reports[0].about, operators.cluster)
    if defect.needs_node:
        reports = operators.of_nodes
    if reports:
        return _caused_by(defect, reports, has_alert=app.service in operators.cluster.alerting)
    return (
        _quoting(defect, _select_undescribed_reports(operators.reports_behind(app), defect))
        if defect.is_symptom
        else defect
    )


def _operator_defect(report: OperatorReport, dependents: list[App], operators: Operators) -> DetectedDefect:
    alerting = operators.cluster.alerting
    about = report.about
    reports = operators.reports([about])
    origin = reports[0]
    app = min(dependents, key=lambda each: each.service not in alerting, default=None)
    name = next((each for each in operators.known_as(about) if each in alerting), about.name)
    has_alert = (app.service if app else ServiceName(name)) in alerting
    is_release = (
        app is not None and isinstance(app.owner, Managed) and get_object_key(app.owner) == get_object_key(about)
    )
    fault = classify_error_fault(" ".join(origin.messages)) or ("bad_deploy" if is_release else "bad_config")
    owner = app.name if app else name  # the name of the failing object itself is often generated
    return DetectedDefect(
        app=app,
        fault=fault,
        title=f"the {origin.about.kind} for {owner} reports a failure",
        what=_text(reports),
        fix=_fix(origin.about),
        command=format_object_command(origin.about, "describe"),
        since=report.since,
        certainty=_certainty(report, has_alert=has_alert, is_used=app is not None),
        name=name,
        about=about,
        is_symptom=True,
        is_dated=report.since > about.created,
        victims=tuple(each.service for each in dependents),
        shared=" ".join(get_object_key(origin.about)),
        quotes=tuple(get_object_key(each.about) for each in reports),
    )


def _certainty(report: OperatorReport, *, has_alert: bool, is_used: bool) -> float:
    if has_alert and (is_used or report.is_error):
        return PROBABLE
    return POSSIBLE if is_used and report.is_firm else LATENT


def _reports_about(defect: DetectedDefect, operators: Operators) -> list[OperatorReport]:
    """Return the failures behind the objects that must be corrected, are missing, or are named in a warning."""
    keys = list_object_and_owner_keys(defect.about) if defect.about else []
    if defect.app and defect.fault == "volume_failure":
        keys += list_used_volumes(defect.app, operators.cluster)
    warnings = (warning for failing in defect.explains for warning in failing.warnings)
    mentioned = (each for warning in warnings for each in operators.mentioned_in(warning.message, warning.namespace))
    namesakes = (each for _, namespace, name in defect.lacks for each in operators.find_by_name(namespace, name))
    return operators.reports((*operators.find_connected([*keys, *defect.lacks]), *namesakes, *mentioned))


def _select_undescribed_reports(reports: list[OperatorReport], defect: DetectedDefect) -> list[OperatorReport]:
    """Leave out the report on the built-in object that a check has examined, because the check has described it."""
    if defect.about is None or isinstance(defect.about, Custom):
        return reports
    return [report for report in reports if get_object_key(report.about) != get_object_key(defect.about)]


def _attributed_to_api(defect: DetectedDefect, app: App, api: Custom, cluster: InspectedCluster) -> DetectedDefect:
    """Move an autoscaler's defect to the workload that serves its failing metrics API."""
    services = (cluster.find(KubernetesService, reference.namespace, reference.name) for reference in api.references)
    servers = (server for service in services if service for server in cluster.behind(service))
    return replace(
        defect,
        app=next(servers, app),
        title=f"a failing metrics API keeps {app.name} from scaling",
        victims=(app.service,),
        shared=f"API {api.name}",
        is_symptom=True,
    )


def _caused_by(defect: DetectedDefect, reports: list[OperatorReport], *, has_alert: bool) -> DetectedDefect:
    origin = reports[0].about
    has_impact = defect.certainty > LATENT or has_alert
    certainty = max(defect.certainty, CERTAIN) if has_impact else defect.certainty
    return replace(
        _quoting(defect, reports),
        fix=_fix(origin),
        command=format_object_command(origin, "describe"),
        certainty=certainty,
    )


def _quoting(defect: DetectedDefect, reports: list[OperatorReport]) -> DetectedDefect:
    if not reports:
        return defect
    return replace(
        defect, what=f"{defect.what} {_text(reports)}", quotes=tuple(get_object_key(each.about) for each in reports)
    )


def _text(reports: list[OperatorReport]) -> str:
    """Quote the reports, the nearest first. A report that repeats the one behind it is left out."""
    distinct = []
    for index, report in enumerate(reports):
        if not any(deeper.messages[0] in report.messages[0] for deeper in reports[:index]):
            distinct.append(str(report))
    return " ".join(reversed(distinct[:_MAX_QUOTED_REPORTS]))


def _fix(source: Custom) -> str:
    return f"Correct the problem that {source.kind} {source.name} reports."
