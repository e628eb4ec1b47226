"""The documented template for Argo CD, rendered by Helm, which also uses Go's templates with Sprig's functions."""

import json
import subprocess

import pytest
import yaml

from ..running import REPOSITORY
from ..web.api.alerts.test_deployments import application, argo, argo_template

HELM = REPOSITORY / ".data/servers/helm/bin/helm"


@pytest.mark.full
def test_a_real_template_engine_writes_the_body_that_the_quick_tests_send(tmp_path):
    if not HELM.exists():
        pytest.skip("Helm is not installed; run scripts/servers, which needs micromamba")
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text("{apiVersion: v2, name: notification, version: 1.0.0}")
    values = {"app": application(), "context": {"argocdUrl": "https://argo.example.com"}}
    (tmp_path / "values.yaml").write_text(json.dumps(values))
    body = "body: |\n  {{ with .Values }}" + argo_template().strip() + "{{ end }}\n"
    (tmp_path / "templates/body.yaml").write_text(body)
    rendered = subprocess.run([HELM, "template", tmp_path], capture_output=True, check=True, text=True).stdout
    assert json.loads(yaml.safe_load(rendered)["body"]) == argo(application())
