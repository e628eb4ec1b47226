"""Every way to install has the same safe defaults."""

import json

import pytest

from incident_commander.core.access.identity import NAME_HEADER
from incident_commander.core.settings import Settings

from ..core.access.team import team_in
from . import deployments
from .deployments import list_chart_objects, render_chart

pytestmark = pytest.mark.usefixtures("external_programs")

ALERT = {"name": "PlantedFailure", "service": "till", "severity": "critical"}
ACCESS_SETTINGS = ("anonymous", "alert_access", "browser_editing")
OF_THE_MACHINE = ("IC_DATABASE_URL", "IC_DATA_DIR", "IC_CACHE_DIR", "IC_SQS_QUEUE_URLS", "IC_CLOUDWATCH_INSTALLATION")
"""The settings that the test does not apply, because they name resources that it does not have."""
CHART = ("ic", "packaging/helm")
INGRESS = {
    "ingress.enabled": "true",
    "publicUrl": "https://ic.example.com",
    "ingress.tlsSecret": "tls",
    "trustedProxies": "{10.0.0.0/16}",
}


@pytest.mark.parametrize(
    ("read_deployment", "own_access"),
    [
        pytest.param(deployments.read_chart, {}, id="helm"),
        pytest.param(deployments.read_image, {}, id="image"),
        pytest.param(deployments.read_compose_file, {}, id="compose"),
        pytest.param(deployments.read_systemd_unit, {}, id="systemd"),
        pytest.param(deployments.read_cdk_stack, {"anonymous": "none"}, id="cdk", marks=pytest.mark.full),
    ],
)
async def test_an_installation_that_follows_the_manual_is_safe(read_deployment, own_access, tmp_path, monkeypatch):
    deployment = read_deployment(tmp_path)
    assert deployment.restarts
    assert deployment.keeps_data
    assert deployment.is_confined
    assert deployment.is_private_or_encrypted
    assert not deployment.logs_secrets

    for name, value in deployment.variables.items():
        if name.startswith("IC_") and name not in OF_THE_MACHINE:
            monkeypatch.setenv(name, value)
    settings = Settings()
    assert {name: getattr(settings, name) for name in ACCESS_SETTINGS if settings.is_given(name)} == own_access
    token, url = deployment.variables["IC_OPERATOR_TOKEN"], settings.resolved_public_url()
    access = {"anonymous": settings.anonymous, "alert_access": settings.alert_access}  # `team_in` would open them.
    async with team_in(tmp_path / "data", operator_token=token, **access) as team:
        admin = team.visitor(url=url, **{"Authorization": f"Bearer {token}", NAME_HEADER: "Ada"})
        secret = next((secret.get_secret_value() for secret in settings.alert_secrets.values()), token)
        sender = team.visitor(url=url, Authorization=f"Bearer {secret}")
        (await sender.post("/api/alerts/generic", json=ALERT)).raise_for_status()
        assert ALERT["name"] in (await admin.get("/api/incidents")).text
        assert (await admin.get("/metrics")).status_code == 200

        visitor = team.visitor(url=url)  # from the loopback address, as through a proxy on the same machine
        assert ALERT["name"] not in (await visitor.get("/api/incidents")).text
        assert (await visitor.post("/api/alerts/generic", json=ALERT)).status_code == 401
        for path in ("/metrics", "/api/on-call", "/api/configuration"):
            assert (await visitor.get(path)).status_code == 401, path
        for path in deployment.health_paths:
            assert (await team.visitor("10.0.0.1", "http://10.1.2.3:8000").get(path)).status_code == 200, path


def set_values(values):
    return [f"--set={name}={value}" for name, value in values.items() if value]


@pytest.mark.parametrize(
    ("change", "remedy"),
    [
        ({"ingress.tlsSecret": ""}, "ingress.tlsSecret"),
        ({"trustedProxies": ""}, "trustedProxies"),
        ({"publicUrl": "http://ic.example.com"}, "https://"),
        ({"publicUrl": ""}, "https://"),
    ],
)
def test_the_chart_refuses_an_ingress_without_tls_or_a_trusted_proxy(change, remedy):
    done = render_chart(*CHART, *set_values(INGRESS | change))
    assert done.returncode != 0
    assert remedy in done.stderr


def test_the_manuals_values_for_a_load_balancer_that_has_the_certificate_are_accepted(tmp_path):
    (values := tmp_path / "values.yaml").write_text(deployments.INSTALL.partition("```yaml\n")[2].partition("```")[0])
    ingress = list_chart_objects(*CHART, f"--values={values}")["Ingress"]
    assert "tls" not in ingress["spec"]
    assert "alb.ingress.kubernetes.io/certificate-arn" in ingress["metadata"]["annotations"]


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ({}, None),
        (INGRESS | {"trustedProxies": "10.0.0.0/16"}, ["10.0.0.0/16"]),
        (INGRESS | {"trustedProxies": "", "settings.IC_TRUSTED_PROXIES": "{10.1.0.0/16}"}, ["10.1.0.0/16"]),
    ],
)
def test_the_chart_overrides_the_trusted_proxies_only_if_it_is_given_some(values, expected):
    (app,) = list_chart_objects(*CHART, *set_values(values))["Deployment"]["spec"]["template"]["spec"]["containers"]
    variables = {entry["name"]: entry.get("value") for entry in app["env"]}
    assert json.loads(variables.get("IC_TRUSTED_PROXIES", "null")) == expected
