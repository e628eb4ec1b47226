"""Helm installs the chart into a real API server, in a namespace that enforces the restricted Pod Security Standard."""

import base64
import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import httpx
import pytest

from incident_commander.core.release import RELEASE
from incident_commander.core.settings import Settings
from incident_commander.platforms.kubernetes.actions.roles import build_cluster_roles
from incident_commander.web.ui.hosting.build import ensure_pages_built
from incident_commander.web.ui.hosting.cache import get_cache_folder
from tests.running import REPOSITORY, ProcessGroup
from tests.server.operating.commands import run

from .cluster import SECONDS
from .kubelet import MERGE
from .team import CATALOGUE, Team, until

pytestmark = [pytest.mark.loopback, pytest.mark.full]

HELM = REPOSITORY / ".data/servers/helm/bin/helm"
CHART = "packaging/helm"
RECIPE = (REPOSITORY / "docs/running/install.md").read_text().replace("REGISTRY", "registry.example")
RECIPE = RECIPE.replace("\\\n", "")
KINDS = "deployments,services,serviceaccounts,configmaps,ingresses,poddisruptionbudgets"
VALUES = {
    "image": {"tag": "0.2.0", "pullSecrets": [{"name": "registry"}]},
    "replicas": 3,
    "publicUrl": "https://tools.example.com/ic",
    "trustedProxies": ["127.0.0.0/8"],
    "settings": {
        "IC_ANONYMOUS": "none",
        "IC_SESSION_HOURS": 8,
        "IC_TOPOLOGY_FILE": "/etc/incident-commander/calls.toml",
    },
    "files": {"calls.toml": '# Zürich\ncalls = ["till -> ledger"]\n'},
    "extraVolumes": [{"name": "clones", "emptyDir": {}}],
    "extraVolumeMounts": [{"name": "clones", "mountPath": "/clones", "readOnly": True}],
    "ingress": {"enabled": True, "className": "nginx", "tlsSecret": "tls", "annotations": {"a.example/b": "c"}},
    "serviceAccount": {"mountToken": True, "annotations": {"eks.amazonaws.com/role-arn": "arn:aws:iam::1:role/ic"}},
}
"""A value for every option of values.yaml that changes the form of an object."""


class Release:
    """The release `ic` in a team's namespace."""

    def __init__(self, team: Team) -> None:
        self.team = team

    def helm(self, *arguments: str, values: dict | None = None) -> None:
        (file := self.team.folder / "values.json").write_text(json.dumps(values))
        options = [f"--kubeconfig={self.team.plane.folder / 'admin'}", f"--namespace={self.team.namespace}"]
        done = subprocess.run(
            [HELM, *options, *arguments, *([f"--values={file}"] if values else [])],
            cwd=REPOSITORY, env={"HOME": str(self.team.folder)}, capture_output=True, text=True,
        )  # fmt: skip
        assert done.returncode == 0, done.stdout + done.stderr
        assert "PodSecurity" not in done.stderr

    def kubectl(self, *arguments: str, text: str | None = None) -> str:
        return self.team.plane.kubectl(f"--namespace={self.team.namespace}", *arguments, text=text)

    def objects(self) -> set[str]:
        return set(self.kubectl("get", KINDS, "-l", "app.kubernetes.io/instance=ic", "-o", "name").split())

    def rolled_out(self, image: str, replicas: int) -> dict:
        """Wait until the pods of this image have replaced all others and are behind the Service; returns one."""

        def done() -> list[dict]:
            pods = self.team.get("pods", "")["items"]
            for name in (pod["metadata"]["name"] for pod in pods if "app" not in pod["metadata"]["labels"]):
                label = {"metadata": {"labels": {"app": "ic"}}}  # the stand-in for the kubelet starts only these
                self.team.plane.http.patch(f"{self.team.path('pods')}/{name}", json=label, headers=MERGE)
            images = [pod["spec"]["containers"][0]["image"] for pod in pods if pod["status"]["phase"] == "Running"]
            return pods if images == [image] * replicas and len(pods) == replicas else []

        pod = until(done, f"{replicas} pods of {image}")[0]
        assert self.team.get("services", "ic")["spec"]["selector"].items() <= pod["metadata"]["labels"].items()
        return pod


@pytest.fixture
def release(stranger: Team):
    if not HELM.exists():
        pytest.skip("Helm is not installed; run scripts/servers, which needs micromamba")
    made = Release(stranger)
    levels = (f"pod-security.kubernetes.io/{mode}=restricted" for mode in ("enforce", "warn"))
    made.kubectl("label", "namespace", stranger.namespace, *levels)
    yield made
    made.kubectl("delete", "deployments,replicasets,pods,services,ingresses", "--all", "--force")  # no collector runs


def test_the_chart_is_installed_upgraded_and_uninstalled(release):
    release.helm("lint", "--strict", CHART)
    release.helm("install", "ic", CHART)
    pod = release.rolled_out(f"incident-commander:{RELEASE.version}", 2)
    assert not [each for each in pod["spec"]["volumes"] if "projected" in each]
    assert len(release.objects()) == 5
    (preferences,) = pod["spec"]["affinity"]["podAntiAffinity"].values()
    terms = {term["podAffinityTerm"]["topologyKey"]: term["podAffinityTerm"] for term in preferences}
    assert terms["kubernetes.io/hostname"]["labelSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()

    release.helm("upgrade", *shlex.split(re.search("helm install (.*)", RECIPE)[1]))
    release.rolled_out(f"registry.example/incident-commander:{RELEASE.version}", 2)
    assert release.team.get("ingresses", "ic")["spec"]["tls"] == [{"hosts": ["ic.example.com"], "secretName": "ic-tls"}]

    release.helm("upgrade", "ic", CHART, values=VALUES)
    pod = release.rolled_out("incident-commander:0.2.0", 3)
    assert [each for each in pod["spec"]["volumes"] if "projected" in each]
    assert release.team.get("ingresses", "ic")["spec"]["rules"][0]["http"]["paths"][0]["path"] == "/ic"

    release.helm("uninstall", "ic")
    assert release.objects() == set()


def test_the_service_account_has_no_rights_but_those_that_doctor_prints(release, capsys):
    team = release.team
    release.helm("install", "ic", CHART, "--set=replicas=0")
    team.account = f"{team.namespace}:ic"
    team.plane.kubeconfig(team.kubeconfig, release.kubectl("create", "token", "ic").strip())

    def rights(name: str) -> str:
        return release.kubectl("auth", "can-i", "--list", f"--as=system:serviceaccount:{team.namespace}:{name}")

    assert sorted(rights("ic").splitlines()) == sorted(rights("default").splitlines())
    actions = {"actions": ["rollback"], "live": ["rollback"]}
    release.kubectl(
        "apply",
        "-f",
        "-",
        text="\n".join(map(json.dumps, build_cluster_roles(team.cluster(**actions), CATALOGUE, team.account))),
    )
    role = "incident-commander-read"
    team.cleanup.callback(release.kubectl, "delete", f"clusterrole/{role}", f"clusterrolebinding/{role}:{team.account}")
    until(lambda: team.may("patch", "deployments") and team.may("list", "nodes"), "the roles to take effect")
    status, output = run(
        capsys, "diagnose", "--cluster", "prod", "--json", IC_KUBERNETES_FILE=str(team.file(**actions))
    )
    assert (status, json.loads(output)["gaps"]) == (0, [])
    more = ("get secrets", "get configmaps", "create pods/exec", "delete pods", "create deployments", "patch nodes")
    assert [each for each in more if team.may(*each.split())] == []


def test_a_pod_as_it_is_rendered_starts_the_product_and_passes_its_probes(release, postgres, tmp_path, port):
    recipe = re.search(r"(?s)kubectl (create secret.*?)\nhelm", RECIPE)[1]
    recipe = recipe.replace("postgresql://...", shlex.quote(postgres.database("template0")))
    release.kubectl(*subprocess.check_output(["sh", "-c", f"printf '%s\\n' {recipe}"], text=True).splitlines())
    release.helm("install", "ic", CHART, values=VALUES)
    (container,) = release.rolled_out("incident-commander:0.2.0", 3)["spec"]["containers"]
    command, variables = _as_process(release, container, tmp_path / "root")
    ensure_pages_built(cache := get_cache_folder(Settings()))  # as the image has them
    local = {"IC_HOST": "127.0.0.1", "IC_PORT": str(port), "IC_CACHE_DIR": str(cache), "PYTHONPATH": str(REPOSITORY)}
    local["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{os.defpath}"
    with (
        ProcessGroup(command, log=tmp_path / "pod.log", cwd=tmp_path / "root/data", env=variables | local) as pod,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=SECONDS) as http,
    ):
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            path, by_address = container[probe]["httpGet"]["path"], {"Host": "10.1.2.3:8000"}
            pod.wait_until(lambda p=path, h=by_address: http.get(p, headers=h).is_success, SECONDS, probe)
        http.headers.update({"Host": "tools.example.com", "X-Forwarded-Proto": "https"})
        assert http.get("/ic/ops").headers["content-type"].startswith("text/html")
        assert http.get("/ic/api/incidents").status_code == 401
        alert, secret = {"name": "Down", "service": "till"}, variables["IC_OPERATOR_TOKEN"]
        for given, status in (("wrong", 401), (secret, 200)):
            answer = http.post("/ic/api/alerts/generic", json=alert, headers={"Authorization": f"Bearer {given}"})
            assert answer.status_code == status, answer.text


def _as_process(release: Release, container: dict, root: Path) -> tuple[list[str], dict[str, str]]:
    """The command and the variables that the image and the pod give the container, with its volumes under `root`."""

    def stored(kind: str, name: str) -> dict[str, str]:
        return json.loads(release.kubectl("get", kind, name, "-o", "json"))["data"]

    def secret(name: str) -> dict[str, str]:
        return {key: base64.b64decode(value).decode() for key, value in stored("secret", name).items()}

    image = (REPOSITORY / "packaging/Dockerfile").read_text().rpartition("\nFROM ")[2].replace("\\\n", "")
    variables = dict(each.split("=", 1) for each in re.search("(?m)^ENV (.*)", image)[1].split())
    assert variables["IC_PORT"] == str(container["ports"][0]["containerPort"])
    variables |= secret(container["envFrom"][0]["secretRef"]["name"])
    for each in container["env"]:
        source = each.get("valueFrom", {}).get("secretKeyRef")
        variables[each["name"]] = secret(source["name"])[source["key"]] if source else each.get("value", "")
    mounts = {each["name"]: each["mountPath"] for each in container["volumeMounts"]}
    for path in mounts.values():
        Path(f"{root}{path}").mkdir(parents=True)
    for name, text in stored("configmap", "ic").items():
        Path(f"{root}{mounts['files']}", name).write_text(text)
    entrypoint, arguments = (json.loads(re.search(f"(?m)^{key} (.*)", image)[1]) for key in ("ENTRYPOINT", "CMD"))
    return [*container.get("command", entrypoint), *container.get("args", arguments)], {
        name: f"{root}{value}" if value.startswith(tuple(mounts.values())) else value
        for name, value in variables.items()
    }
