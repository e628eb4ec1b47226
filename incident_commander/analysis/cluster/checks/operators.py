"""Reports the failures of operators, as the reason for another finding or as a defect of their own."""

from collections.abc import Iterator
from dataclasses import replace

from ....domain.base import ServiceName
from ....domain.cluster import Autoscaler, Custom, Namespace, Service
from ....domain.cluster.workloads import Managed
from ...defects.finding import CERTAIN, LATENT, POSSIBLE, PROBABLE, Finding
from ..apps import App
from ..errors import fault_of
from ..kubectl import on
from ..operators import Key, Operators, Report, key_of, with_owner
from ..view import Cluster

_QUOTED = 3


def failing_operator(cluster: Cluster) -> Iterator[Finding]:
    """Find custom resources that have a failing condition or a repeated warning."""
    operators = cluster.index(Operators)
    own = filter(operators.is_current, operators.objects)
    failed = [report for each in own if not each.metadata.deletion_timestamp and (report := operators.report(each))]
    users: dict[Key, list[App]] = {}
    for user in cluster.apps if failed else ():
        for report in operators.reports(operators.connected(operators.keys(user))):
            users.setdefault(key_of(report.about), []).append(user)
    for report in failed:
        about, apps = report.about, users.get(key_of(report.about), [])
        reports = operators.reports([about])
        app = min(apps, key=lambda each: each.service not in cluster.alerting, default=None)
        name = next((each for each in operators.known_as(about) if each in cluster.alerting), about.name)
        has_alert = (app.service if app else ServiceName(name)) in cluster.alerting
        certainty = (
            PROBABLE if has_alert and (app or report.is_error) else POSSIBLE if app and report.is_firm else LATENT
        )
        is_release = app is not None and isinstance(app.owner, Managed) and key_of(app.owner) == key_of(about)
        fault = fault_of(" ".join(reports[0].said)) or ("bad_deploy" if is_release else "bad_config")
        yield Finding(
            app, fault, _text(reports), _fix(reports[0].about), on(reports[0].about, "describe"), report.since,
            certainty, name=name, about=about, is_symptom=True, is_dated=report.since > about.created,
            victims=tuple(each.service for each in apps),
            shared=" ".join(key_of(reports[0].about)), quotes=tuple(key_of(each.about) for each in reports),
        )  # fmt: skip


def with_reports(found: Finding, operators: Operators) -> Finding:
    """Add what operators report about the object that a finding is about, or about a workload that fails."""
    app = found.app
    if isinstance(found.about, Namespace) and (reports := operators.of_apis_in(found.what)):
        quotes = tuple(key_of(each.about) for each in reports)
        return replace(found, what=f"{found.what} {_text(reports)}", fix=_fix(reports[0].about), quotes=quotes)
    if app is None or found.quotes or not operators.objects:
        return found
    keys = [*(with_owner(found.about) if found.about else ()), *found.lacks]
    namesakes = (each for _, namespace, name in found.lacks for each in operators.named(namespace, name))
    reports = operators.reports((*operators.connected(keys), *namesakes))
    if isinstance(found.about, Autoscaler) and (of_api := operators.of_apis_in(found.what)):
        reports, api, cluster = [*of_api, *reports], of_api[0].about, operators.cluster
        services = filter(None, (cluster.find(Service, each.namespace, each.name) for each in api.references))
        server = next((each for service in services for each in cluster.behind(service)), app)
        found = replace(found, app=server, victims=(app.service,), shared=f"API {api.name}", is_symptom=True)
    if found.needs_node:
        reports = operators.of_nodes
    if reports:
        source = reports[0].about
        found = replace(found, fix=_fix(source), command=on(source, "describe"))
        if found.certainty > LATENT or app.service in operators.cluster.alerting:
            found = replace(found, certainty=max(found.certainty, CERTAIN))
    elif found.is_symptom:
        reports = operators.reports(operators.connected(operators.keys(app)))
    quotes = tuple(key_of(each.about) for each in reports)
    return replace(found, what=f"{found.what} {_text(reports)}", quotes=quotes) if reports else found


def _text(reports: list[Report]) -> str:
    """Quote the reports, the nearest first. A report that repeats the one behind it is left out."""
    new = (each for at, each in enumerate(reports) if not any(e.said[0] in each.said[0] for e in reports[:at]))
    return " ".join(map(str, reversed([*new][:_QUOTED])))


def _fix(source: Custom) -> str:
    return f"Correct the problem that {source.kind} {source.name} reports."
