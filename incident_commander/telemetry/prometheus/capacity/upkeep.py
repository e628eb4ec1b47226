"""Reads what a server knows about resources that look after themselves: renewals, vacuum and eviction."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace

from incident_commander.core.diagnosis.risk import Capacity
from incident_commander.diagnosis.risks import left_at_renewal
from incident_commander.diagnosis.risks.steady_growth import MAX_HORIZON_SECONDS

from ..client import RangeSeries
from ..families import Labels, instance_of
from ..selectors import matcher
from ..services.survey import prefix_of
from .limits import known_limits
from .resource_pages import key_of, of_workload, pattern_of, pod_label
from .resources import Resource, seconds_until_expiry

Read = Callable[[str], Awaitable[list[RangeSeries]]]

_RESET_MARGIN = 1.1
"""A program needs time to free a resource, so the usage may exceed the level at which it begins by this factor."""
_MAX_WORKLOADS = 100
"""The number of workloads in one query for earlier pods. It keeps the query within the limits of all servers."""
_RENEWAL = "ic_renewal"


class Upkeep:
    """Adds to the capacities of one scan what other series say about them.

    Args:
        latest, history: Functions that run a query for the present, and for the whole time range of the scan.
        metrics: The names of the server's metrics.
    """

    def __init__(self, latest: Read, history: Read, metrics: frozenset[str]) -> None:
        self._latest, self._history, self._metrics = latest, history, metrics
        self._plans: tuple[dict[str, float], dict[int, float]] | None = None
        self._fingerprints: dict[str, str] | None = None

    async def applied(self, resource: Resource, capacities: list[Capacity]) -> list[Capacity]:
        """Return the capacities of one page with their renewals, and mark those that free themselves as elastic."""
        if resource.is_cache:
            return await self._with_eviction(resource, capacities)
        if resource.reset_at:
            return await self._with_resets(resource.reset_at.usage, resource.reset_at.setting, capacities)
        if resource.kind == "expiry":
            planned = await self._with_plans(resource, capacities) if resource.is_certificate else capacities
            return await self._with_habits(resource, planned)
        return capacities

    async def fingerprints(self, resource: Resource) -> dict[str, str]:
        """Return the fingerprint of the certificate that each target of the blackbox exporter presents."""
        if not resource.metric.startswith("probe_ssl_") or "probe_ssl_last_chain_info" not in self._metrics:
            return {}
        if self._fingerprints is None:
            chains = await self._latest("max by (instance,fingerprint_sha256) (probe_ssl_last_chain_info{$match})")
            self._fingerprints = {instance_of(one.labels): one.labels.get("fingerprint_sha256", "") for one in chains}
        return self._fingerprints

    async def _with_eviction(self, resource: Resource, caches: list[Capacity]) -> list[Capacity]:
        policy = f'{{$match,__name__=~"{prefix_of(resource.metric)}_.*info",maxmemory_policy="noeviction"}}'
        strict = {instance_of(of_workload(each.labels)) for each in await self._latest(policy)}
        return [each if each.series.instance in strict else replace(each, is_elastic=True) for each in caches]

    async def _with_resets(self, default: float, setting: str, capacities: list[Capacity]) -> list[Capacity]:
        configured = {instance_of(one.labels): one.values[-1] for one in await self._latest(setting) if one.values.size}

        def awaits_reset(capacity: Capacity) -> bool:
            reset_at = configured.get(capacity.series.instance, default)
            return bool(capacity.series.values[-1] <= min(_RESET_MARGIN * reset_at, (reset_at + capacity.limit) / 2))

        return [replace(each, is_elastic=awaits_reset(each)) for each in capacities]

    async def _with_plans(self, resource: Resource, certificates: list[Capacity]) -> list[Capacity]:
        """Add the stated renewals. Another exporter's certificate is recognised by the second in which it expires."""
        known = known_limits().renewals
        if known.renewal not in self._metrics:
            return certificates
        by_labels, by_expiry = self._plans = self._plans or await self._read_plans()

        def planned(certificate: Capacity) -> Capacity:
            expires_at = round(certificate.series.timestamps[-1] + certificate.series.values[-1])
            is_managed = resource.metric == known.expiry
            renews_at = by_labels.get(key_of(dict(certificate.labels))) if is_managed else by_expiry.get(expires_at)
            return replace(certificate, renews_at=renews_at)

        return list(map(planned, certificates))

    async def _read_plans(self) -> tuple[dict[str, float], dict[int, float]]:
        known = known_limits().renewals
        marked = f'label_replace({known.renewal}{{$match}} > 0,"{_RENEWAL}","1","","")'
        expiries, renewals = dict[str, float](), dict[str, float]()
        for each in await self._latest(f"{known.expiry}{{$match}} > 0 or {marked}"):
            labels = {name: value for name, value in each.labels.items() if name != _RENEWAL}
            (renewals if _RENEWAL in each.labels else expiries)[key_of(with_own_namespace(labels))] = each.values[-1]
        in_time = {key: float(at) for key, at in renewals.items() if at < expiries.get(key, 0)}
        return in_time, {round(expiries[key]): at for key, at in in_time.items()}

    async def _with_habits(self, resource: Resource, expiries: list[Capacity]) -> list[Capacity]:
        """Add how early the pods of each workload have renewed, for the pods that are too young to have done so."""
        young = [labels for each in expiries if _is_unproven(each) and pod_label(labels := dict(each.labels))]
        leads = await self._leads_of_workloads(resource, young)
        known = known_limits().renewals

        def with_lead(expiry: Capacity) -> Capacity:
            lead = leads.get(key_of(of_workload(dict(expiry.labels))))
            if lead is None and resource.metric in known.automatic:
                lead = known.lead_share * float(expiry.series.values.max())
            return replace(expiry, usual_lead_seconds=lead)

        return list(map(with_lead, expiries))

    async def _leads_of_workloads(self, resource: Resource, pods: Sequence[Labels]) -> dict[str, float]:
        label = pod_label(pods[0]) if pods else ""
        workloads = sorted({pattern_of(of_workload(each).get(label, "")) for each in pods} - {""})
        leads: dict[str, float] = {}
        for start in range(0, len(workloads), _MAX_WORKLOADS):
            chosen = matcher(label, "=~", "|".join(workloads[start : start + _MAX_WORKLOADS]))
            for each in await self._history(resource.used.replace("$match", f"$match,{chosen}")):
                countdown = seconds_until_expiry(resource, each.timestamps, each.values)
                if countdown and (lead := left_at_renewal(*countdown)) is not None:
                    key = key_of(of_workload(with_own_namespace(each.labels)))
                    leads[key] = min(lead, leads.get(key, lead))
        return leads


def with_own_namespace(labels: Labels) -> Labels:
    """Return a series' labels with the namespace of the resource in place of that of its exporter."""
    return {**labels, "namespace": labels["exported_namespace"]} if "exported_namespace" in labels else labels


def _is_unproven(expiry: Capacity) -> bool:
    """Return whether something expires soon, and nothing shows yet that it will be renewed."""
    series = expiry.series
    is_near = 0 < series.values[-1] <= MAX_HORIZON_SECONDS
    return is_near and expiry.renews_at is None and left_at_renewal(series.timestamps, series.values) is None
