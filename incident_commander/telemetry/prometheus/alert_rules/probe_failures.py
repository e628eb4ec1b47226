"""Explains in which phase a black-box probe fails, from the metrics of the blackbox exporter."""

import json
from collections.abc import Mapping, Sequence, Set
from dataclasses import replace

from incident_commander.core.alert import Alert
from incident_commander.core.discovery.hosts import Address
from incident_commander.core.telemetry import AlertSignal, Gap, Incomplete, convert_epoch_to_utc, get_result_gaps
from incident_commander.core.texts.wording import format_utc_date_time
from incident_commander.telemetry.json_api import ApiError

from ..client import PrometheusClient, RangeSeries
from ..naming import escape_regex
from ..pace import PrometheusGrid

MAX_PROBES = 20
"""The maximum number of failing probes that are explained for one incident."""

_METRICS = (
    "success|ip_protocol|failed_due_to_regex|failed_due_to_cel|http_status_code|http_duration_seconds"
    "|ssl_earliest_cert_expiry|dns_query_succeeded|dns_answer_rrs|duration_seconds"
)
_AT_ONCE_SECONDS = 1.0
"""A probe that fails sooner than this was refused. One that takes longer ran into its timeout."""


async def add_probe_failures(
    client: PrometheusClient,
    match: str,
    grid: PrometheusGrid,
    probes: Set[tuple[str, str]],
    alerts: Sequence[Alert],
    signals: Sequence[AlertSignal | None],
) -> tuple[AlertSignal | None, ...]:
    """Add to the signal of each alert about a probe how that probe fails. This takes one query."""
    targets = [(alert.labels.get("job", ""), alert.labels.get("instance", "")) for alert in alerts]
    hosts = list(dict.fromkeys(Address.of(target[1]).host for target in targets if target in probes))[:MAX_PROBES]
    gaps = get_result_gaps(signals)
    if not hosts or grid.empty:
        return Incomplete(signals, gaps) if gaps else tuple(signals)
    # Other probes of the same host show whether it accepts connections.
    related = sorted({instance for _, instance in probes if Address.of(instance).host in hosts})[: 3 * MAX_PROBES]
    query = f'{{{match},__name__=~"probe_(?:{_METRICS})",instance=~{json.dumps("|".join(map(escape_regex, related)))}}}'
    try:
        answer = await client.range(query, grid.first, grid.last, grid.step)
    except ApiError as error:
        reason = f"the details of the failing probes were not read: {error.reason}"
        return Incomplete(signals, (*gaps, Gap(signal="details", reason=reason, remedy=error.remedy)))
    by_target: dict[tuple[str, str], dict[str, RangeSeries]] = {}
    for each in (each for each in answer.series if each.values.size):
        name = each.labels.get("phase") or each.labels["__name__"].removeprefix("probe_")
        by_target.setdefault((each.labels.get("job", ""), each.labels.get("instance", "")), {})[name] = each
    failures = [_failure(target, by_target) for target in targets]
    explained = (
        replace(signal or AlertSignal.of(alert), finding=failure) if failure else signal
        for alert, signal, failure in zip(alerts, signals, failures, strict=True)
    )
    return Incomplete(explained, gaps) if gaps else tuple(explained)


def _failure(target: tuple[str, str], by_target: Mapping[tuple[str, str], Mapping[str, RangeSeries]]) -> str:
    """Describe the latest failure of a probe in a sentence. Return an empty string if it did not fail."""
    series = by_target.get(target, {})
    if "success" not in series or series["success"].values.all():
        return ""
    at = float(series["success"].timestamps[series["success"].values == 0][-1])
    now = {name: float(value) for name, each in series.items() for value in each.values[each.timestamps == at]}
    probe, address = f"The probe of {target[1]}", Address.of(target[1])
    expires = series["ssl_earliest_cert_expiry"].values[-1] if "ssl_earliest_cert_expiry" in series else at + 1
    if now.get("ip_protocol") == 0:
        return f"{probe} fails in the DNS lookup: the name {address.host} does not resolve."
    if response := _wrong_response(now):
        return f"{probe} {response}."
    if expires <= at:
        return (
            f"{probe} fails in the TLS handshake: "
            f"the certificate expired at {format_utc_date_time(convert_epoch_to_utc(expires))} UTC."
        )
    if now.get("connect") or now.get("tls"):
        return f"{probe} connects, but gets no response."
    if now.get("duration_seconds", 0.0) >= _AT_ONCE_SECONDS:
        return f"{probe} times out after {now['duration_seconds']:.0f} s without a response."
    if address.scheme != "https" and "ssl_earliest_cert_expiry" not in series:
        return f"{probe} fails to connect."
    # The exporter reports no timings for a failed handshake, so only another probe can tell these two phases apart.
    same = Address(address.host, address.port or 443)
    others = (
        each["success"] for other, each in by_target.items() if Address.of(other[1]) == same and "success" in each
    )
    if any(each.values[each.timestamps == at].any() for each in others):
        return f"{probe} fails in the TLS handshake, although the port accepts connections."
    return f"{probe} fails while connecting or in the TLS handshake."


def _wrong_response(now: Mapping[str, float]) -> str:
    """Say what is wrong with the response that a failing probe got. Return an empty string if it got none."""
    if now.get("failed_due_to_regex") or now.get("failed_due_to_cel"):
        return "gets a response, but not with the expected content"
    if now.get("http_status_code"):
        return f"gets a response with the status {now['http_status_code']:.0f}"
    if now.get("dns_query_succeeded"):
        records = "an unexpected record" if now.get("dns_answer_rrs") else "no record"
        return f"gets a response from the DNS server, but with {records} for the name"
    return ""
