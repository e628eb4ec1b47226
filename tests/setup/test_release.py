"""The release's requirements and workflow. tests/e2e/hosting/test_installed.py tries the wheel."""

import re
import runpy
import subprocess

import pytest
import yaml

from ..running import REPOSITORY

WORKFLOW = REPOSITORY / ".github/workflows/release.yml"


def test_the_requirements_have_tested_versions_with_hashes_and_no_address():
    text = runpy.run_path(str(REPOSITORY / "packaging/build_wheel.py"))["merge_requirements"]()
    requirements = text.replace("\\\n", "").splitlines()
    assert [line for line in requirements if "--hash=sha256:" not in line or "://" in line] == []
    versions = re.compile(r"^([\w.-]+)(?:\[.*\])?==(\S+)", re.MULTILINE)
    pinned = versions.findall(text)
    assert len(set(pinned)) == len(requirements)
    assert set(pinned) <= set(versions.findall((REPOSITORY / "requirements-test.txt").read_text()))
    assert {"reflex", "anthropic", "kubernetes"} <= dict(pinned).keys()


def test_the_job_that_can_write_does_not_check_out_the_code():
    workflow = yaml.safe_load(WORKFLOW.read_text())
    assert workflow["permissions"] == {"contents": "read"}
    (writer,) = (job for job in workflow["jobs"].values() if "permissions" in job)
    assert not any("checkout" in step.get("uses", "") for step in writer["steps"])


@pytest.mark.usefixtures("external_programs")
@pytest.mark.full
def test_the_workflow_passes_actionlint():
    subprocess.run([REPOSITORY / "scripts/conda-packages", "servers/actionlint", "actionlint=1.7.12"], check=True)
    actionlint = REPOSITORY / ".data/servers/actionlint/bin/actionlint"
    if not actionlint.exists():
        pytest.skip("actionlint could not be installed; install micromamba")
    done = subprocess.run([actionlint, WORKFLOW], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
