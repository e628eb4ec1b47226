"""A source that fails while an incident is investigated is named next to the inconclusive diagnosis."""

import os

import httpx

from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.observe import collect_telemetry
from incident_commander.telemetry.prometheus import PrometheusAt, PrometheusSource
from incident_commander.telemetry.unconfigured import build_live_environment
from tests.telemetry.log_files.logs import AT, WINDOW, source


async def test_a_timeout_of_prometheus_and_an_unreadable_log_reach_the_diagnosis(tmp_path, monkeypatch):
    real_open = os.open

    def as_another_user(path, *arguments, **options):
        if str(path).endswith("web.log"):  # root can read a file whatever its mode is
            raise PermissionError(13, "Permission denied", path)
        return real_open(path, *arguments, **options)

    async def too_slow(transport, request):
        raise httpx.ReadTimeout("", request=request)

    (tmp_path / "web.log").touch()
    monkeypatch.setattr(os, "open", as_another_user)
    monkeypatch.setattr(httpx.AsyncHTTPTransport, "handle_async_request", too_slow)
    prometheus = PrometheusSource(PrometheusAt(url="http://prometheus.example:9090"))
    environment = build_live_environment(DenyAll(), metrics=prometheus, logs=source(tmp_path, "web.log"))
    observations, _ = await collect_telemetry(environment, AT, WINDOW.end)
    said = describe_missing_data(diagnose_from_telemetry(observations, {"web": AT}).diagnosis)
    assert said.startswith("Missing data: Prometheus prometheus.example:9090 gave no answer in time")
    assert f"{tmp_path}/web.log cannot be read: Permission denied" in said
