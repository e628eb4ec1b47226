"""The files in packaging/ pass the linters of their formats."""

import os
import shutil
import subprocess

import pytest

from ..running import REPOSITORY

PACKAGING = REPOSITORY / "packaging"
INGRESS = ("--set", "ingress.enabled=true,publicUrl=https://example.test/ic,ingress.tlsSecret=tls")

pytestmark = pytest.mark.full


def run(program, *arguments, **variables):
    if not shutil.which(program):
        pytest.skip(f"{program} is not installed; see docs/running/install.md")
    done = subprocess.run([program, *arguments], capture_output=True, text=True, env=os.environ | variables)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_dockerfile():
    assert run("hadolint", PACKAGING / "Dockerfile") == ""


def test_the_compose_file(tmp_path):
    copy = shutil.copy(PACKAGING / "compose.yaml", tmp_path)
    (tmp_path / ".env").write_text("POSTGRES_PASSWORD=a\nIC_OPERATOR_TOKEN=b\nIC_SECRET_KEY=c\n")
    assert set(run("docker-compose", "-f", copy, "config", "--services").split()) == {
        "app",
        "worker",
        "postgres",
        "redis",
    }


def test_the_helm_chart(tmp_path):
    run("helm", "lint", "--strict", PACKAGING / "helm")
    (tmp_path / "all.yaml").write_text(run("helm", "template", "ic", PACKAGING / "helm", *INGRESS))
    assert "ingress/ic" in run("kubernetes-validate", "--strict", tmp_path / "all.yaml")


def test_the_systemd_unit(tmp_path):
    unit = tmp_path / "incident-commander.service"
    unit.write_text((PACKAGING / unit.name).read_text().replace("/opt/incident-commander", str(REPOSITORY / ".venv")))
    assert run("systemd-analyze", "verify", "--recursive-errors=no", unit) == ""
