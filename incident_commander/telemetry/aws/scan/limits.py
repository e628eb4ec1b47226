"""Finds the resources of an inventory that have a limit, by the rules in `limits.toml`."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import Literal

from ....domain.account import Resource
from ....domain.base import JsonObject, ServiceName, Value
from ....domain.files.toml import load_toml
from ....domain.findings import Cure
from ....domain.risk import RiskKind
from ..estate import Inventory
from ..state.kinds import Expression
from ..state.survey import Survey


class _Limit(Value):
    of: str = ""
    kind: RiskKind
    unit: str = "count"
    namespace: str
    metrics: dict[str, str]
    dimensions: Expression
    when: Expression = "`true`"
    setting: str = ""
    elastic: Expression = "`false`"
    cure: Literal["grow_storage"] | None = None


class _File(Value):
    limits: tuple[_Limit, ...]


@dataclass(frozen=True, slots=True)
class Limited:
    """One limit of a resource or of the account.

    Attributes:
        resource: The ID of the resource. It is empty for a quota.
        limit: It is 0 if the metric is the amount that is left, and None if it is a quota that has yet to be read.
        measured: The metric in the form that GetMetricData takes. It is empty for a certificate.
    """

    service: ServiceName
    subject: str
    metric: str
    kind: RiskKind
    unit: str
    resource: str = ""
    limit: float | None = 0.0
    measured: JsonObject = field(default_factory=dict)
    is_elastic: bool = False
    cures: tuple[Cure, ...] = ()

    @property
    def locator(self) -> str:
        """The text that identifies this limit in its account and region."""
        return f"{self.resource or self.subject} {self.metric}"


def limited_in(inventory: Inventory, survey: Survey) -> Iterator[Limited]:
    """Yield the limits of the account, of its resources, and of the certificates that its load balancers use."""
    state = inventory.state
    for rule in _rules():
        for resource in state.of(rule.of) if rule.of else (None,):
            yield from _matches(rule, resource, inventory, survey)
    for each in state.of("certificate"):
        if users := state.users(each):
            yield Limited(users[0], each.name, "certificate_expiry", "expiry", "seconds", each.id)


def _matches(rule: _Limit, resource: Resource | None, inventory: Inventory, survey: Survey) -> Iterator[Limited]:
    read, document = survey.read, survey.entries[resource.id].document if resource else {}
    limit = 0.0 if resource else None
    if resource and rule.setting:
        # A parameter may be a formula over the instance's memory, which is not known.
        values = (each.value(rule.setting) for each in inventory.state.linked(resource, "parameter_group"))
        if not (limit := next((float(each) for each in values if each.isdecimal()), 0.0)):
            return
    for dimensions in read.objects(rule.dimensions, document) if read.value(rule.when, document) else ():
        api = str(dimensions.get("Service") or rule.namespace.removeprefix("AWS/"))
        service = (resource and resource.service) or ServiceName(f"aws-{api.lower()}")
        subject = resource.name if resource else f"{api} {dimensions.get('Class', 'concurrency')}"
        for name, metric in rule.metrics.items():
            measured: JsonObject = {"Namespace": rule.namespace, "MetricName": name}
            measured["Dimensions"] = [{"Name": key, "Value": value} for key, value in dimensions.items()]
            yield Limited(
                service, subject, metric, rule.kind, rule.unit, resource.id if resource else "", limit, measured,
                is_elastic=bool(read.value(rule.elastic, document)),
                cures=(Cure(action=rule.cure, resource=resource.id),) if resource and rule.cure else (),
            )  # fmt: skip


@cache
def _rules() -> tuple[_Limit, ...]:
    return load_toml(Path(__file__).with_name("limits.toml"), _File).limits
