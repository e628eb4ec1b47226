"""The files in packaging/ fit the product, and pass the linters of their formats."""

import os
import re
import shutil
import subprocess
import tomllib

import pytest
import yaml

from incident_commander.core.settings import Settings

from ..running import REPOSITORY

PACKAGING = REPOSITORY / "packaging"
IMAGE = (PACKAGING / "Dockerfile").read_text().rpartition("\nFROM ")[2]
"""The last stage of the Dockerfile."""


def run(program, *arguments, **variables):
    if not shutil.which(program):
        pytest.skip(f"{program} is not installed; see docs/running/install.md")
    done = subprocess.run([program, *arguments], capture_output=True, text=True, env=os.environ | variables)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_packaging_and_the_manual_use_the_version_in_pyproject():
    version = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["project"]["version"]
    chart = yaml.safe_load((PACKAGING / "helm/Chart.yaml").read_text())
    assert (chart["version"], chart["appVersion"]) == (version, version)
    files = [path for path in (*PACKAGING.rglob("*"), *REPOSITORY.glob("docs/**/*.md")) if path.is_file()]
    tags = [
        (path, tag) for path in files for tag in re.findall(r"incident-commander:(\d+\.[\d.]*\d)", path.read_text())
    ]
    assert {"Dockerfile", "stages.toml"} <= {path.name for path, _ in tags}
    assert [(path, tag) for path, tag in tags if tag != version] == []
    assert f"\n## {version}\n" in (REPOSITORY / "CHANGELOG.md").read_text()


def test_the_wheel_and_the_image_contain_the_changelog_that_the_manual_shows():
    assert "../../CHANGELOG.md" in (REPOSITORY / "docs/running/upgrade.md").read_text()
    build = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["tool"]["hatch"]["build"]
    included = build["targets"]["wheel"]["force-include"]
    assert "CHANGELOG.md" in included
    assert {f"!{name}" for name in included} <= set((PACKAGING / "Dockerfile.dockerignore").read_text().split())


def test_the_image_has_ssh_and_the_user_entry_that_ssh_needs():
    assert re.search(r"apt-get install .* openssh-client\b", IMAGE)
    assert re.search(r"useradd --uid (\d+) ", IMAGE)[1] == re.search(r"\nUSER (\d+)", IMAGE)[1]


def test_the_image_has_git_for_mounted_clones():
    assert re.search(r"apt-get install .* git\b", IMAGE)
    assert "git config --system safe.directory '*'" in IMAGE


def test_compose_runs_only_what_the_product_needs():
    services = yaml.safe_load((PACKAGING / "compose.yaml").read_text())["services"]
    assert set(services) == {"app", "worker", "postgres"}
    assert set(services["app"]["environment"]) <= {f"IC_{name.upper()}" for name in Settings.model_fields}


def test_the_chart_fits_its_values_the_settings_and_the_image():
    """tests/loopback/kubernetes/test_helm.py installs it."""
    templates = "".join(path.read_text() for path in (PACKAGING / "helm/templates").iterdir())
    values = yaml.safe_load((PACKAGING / "helm/values.yaml").read_text())
    groups = {key: values.pop(key) for key in ("image", "ingress", "serviceAccount")}
    offered = {*values, *(f"{group}.{key}" for group, keys in groups.items() for key in keys)}
    assert set(re.findall(r"\.Values\.([\w.]+)", templates)) == offered
    assert set(re.findall(r"IC_[A-Z_]+", templates)) <= {f"IC_{name.upper()}" for name in Settings.model_fields}
    port, user = (re.search(rf"{key}: (\d+)", templates)[1] for key in ("containerPort", "runAsUser"))
    assert f"EXPOSE {port}\n" in IMAGE
    assert f"USER {user}:" in IMAGE


@pytest.mark.usefixtures("external_programs")
@pytest.mark.full
def test_the_dockerfile():
    assert run("hadolint", PACKAGING / "Dockerfile") == ""


@pytest.mark.usefixtures("external_programs")
@pytest.mark.full
def test_the_compose_file(tmp_path):
    copy = shutil.copy(PACKAGING / "compose.yaml", tmp_path)
    (tmp_path / ".env").write_text("POSTGRES_PASSWORD=a\nIC_OPERATOR_TOKEN=b\nIC_SECRET_KEY=c\n")
    assert set(run("docker-compose", "-f", copy, "config", "--services").split()) == {"app", "worker", "postgres"}


@pytest.mark.usefixtures("external_programs")
@pytest.mark.full
def test_the_systemd_unit(tmp_path):
    unit = tmp_path / "incident-commander.service"
    installed = tmp_path / "installed"  # the checkout's own path may have spaces
    installed.symlink_to(REPOSITORY / ".venv")
    unit.write_text((PACKAGING / unit.name).read_text().replace("/opt/incident-commander", str(installed)))
    assert run("systemd-analyze", "verify", "--recursive-errors=no", unit) == ""
