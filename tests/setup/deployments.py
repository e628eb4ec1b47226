"""Reads what each way to install does, if somebody follows the manual and changes nothing."""

import json
import re
import shlex
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from incident_commander.server.deploy.stages import load_stage
from incident_commander.server.deploy.synthesis import Blueprint, synthesise_templates

from ..running import REPOSITORY

PACKAGING = REPOSITORY / "packaging"
INSTALL = (REPOSITORY / "docs/running/install.md").read_text().replace("\\\n", "")
IMAGE = (PACKAGING / "Dockerfile").read_text().rpartition("\nFROM ")[2].replace("\\\n", "")
IMAGE_VARIABLES = dict(pair.split("=", 1) for pair in re.search("(?m)^ENV (.*)", IMAGE)[1].split())
IMAGE_IS_UNPRIVILEGED = re.search(r"(?m)^USER (\d+)", IMAGE)[1] != "0"
GENERATED = "0123456789abcdef" * 3
"""Stands for a secret that the installation generates."""


@dataclass(frozen=True)
class Deployment:
    """One way to install.

    Attributes:
        variables: The server's environment.
        restarts: Whether the server comes back after a crash and after a reboot.
        keeps_data: Whether the database outlasts the server's container or process, and is shared by all replicas.
        is_confined: Whether it runs without root and capabilities, on a read-only file system.
        is_private_or_encrypted: Whether other machines can reach it only through TLS, and a proxy that it trusts.
        logs_secrets: Whether a log gets the sign-in link, as from a terminal, or the URLs of requests.
        health_paths: The paths that its health checks request.
    """

    variables: dict[str, str]
    restarts: bool
    keeps_data: bool
    is_confined: bool
    is_private_or_encrypted: bool
    logs_secrets: bool
    health_paths: set[str]


def read_recipe(heading: str) -> str:
    return re.search(rf"(?s)# {heading}\n.*?```\n(.*?)```", INSTALL)[1]


def list_recipe_variables(recipe: str) -> dict[str, str]:
    """Return the settings that a recipe writes, with their values unless they are generated."""
    variables = dict.fromkeys(re.findall(r"\bIC_[A-Z_]+", recipe), GENERATED)
    return variables | dict(re.findall(r"\b(IC_[A-Z_]+)=([\w:/.]+)", recipe))


def read_systemd_unit(folder: Path) -> Deployment:
    recipe, text = read_recipe("As a systemd service"), (PACKAGING / "incident-commander.service").read_text()
    unit = dict(re.findall(r"(?m)^(\w+)=(.*)", text))
    variables = list_recipe_variables(recipe) | dict(pair.split("=") for pair in unit["Environment"].split())
    confinement = (unit["ProtectSystem"], unit["CapabilityBoundingSet"], unit["NoNewPrivileges"])
    return Deployment(
        variables,
        restarts=unit["Restart"] == "always" and unit["StartLimitIntervalSec"] == "0" and "systemctl enable" in recipe,
        keeps_data=unit["WorkingDirectory"] == f"%S/{unit['StateDirectory']}" and "IC_DATA_DIR" not in variables,
        is_confined=unit["User"] != "root" and confinement == ("strict", "", "yes"),
        is_private_or_encrypted="IC_HOST" not in variables,
        logs_secrets="tty" in unit.get("StandardOutput", ""),
        health_paths=set(),
    )


def read_image(folder: Path) -> Deployment:
    recipe = read_recipe("In containers")
    command = " ".join(re.search("docker run .*", recipe)[0].split())
    confinement = ("--read-only", "--cap-drop ALL", "--security-opt no-new-privileges")
    return Deployment(
        IMAGE_VARIABLES | list_recipe_variables(recipe),
        restarts="--restart unless-stopped" in command,
        keeps_data=f"--volume incident-commander:{IMAGE_VARIABLES['IC_DATA_DIR']} " in command,
        is_confined=IMAGE_IS_UNPRIVILEGED and all(option in command for option in confinement),
        is_private_or_encrypted=all(port.startswith("127.0.0.1:") for port in re.findall(r"--publish (\S+)", command)),
        logs_secrets=not {"--tty", "-t", "-it"}.isdisjoint(command.split()),
        health_paths=set(re.findall(r"/health\b[/\w]*", IMAGE)),
    )


def read_compose_file(folder: Path) -> Deployment:
    services = yaml.safe_load((PACKAGING / "compose.yaml").read_text())["services"]
    app = services["app"]
    fixed = {name: value for name, value in app["environment"].items() if "${" not in value}
    return Deployment(
        IMAGE_VARIABLES | list_recipe_variables(read_recipe("Docker Compose")) | fixed,
        restarts=all(service["restart"] == "unless-stopped" for service in services.values()),
        keeps_data="@postgres/" in app["environment"]["IC_DATABASE_URL"] and bool(services["postgres"]["volumes"]),
        is_confined=IMAGE_IS_UNPRIVILEGED and app["read_only"] and app["cap_drop"] == ["ALL"],
        is_private_or_encrypted=all(
            port.startswith("127.0.0.1:") for service in services.values() for port in service.get("ports", ())
        ),
        logs_secrets=any(service.get("tty") for service in services.values()),
        health_paths=set(re.findall(r"/health\b[/\w]*", IMAGE)),
    )


def render_chart(*arguments: str) -> subprocess.CompletedProcess[str]:
    helm = shutil.which("helm") or shutil.which(REPOSITORY / ".data/servers/helm/bin/helm")
    if helm is None:
        pytest.skip("Helm is not installed; run scripts/servers, which needs micromamba")
    return subprocess.run([helm, "template", *arguments], cwd=REPOSITORY, capture_output=True, text=True)


def list_chart_objects(*arguments: str) -> dict[str, dict]:
    done = render_chart(*arguments)
    assert done.returncode == 0, done.stderr
    return {item["kind"]: item for item in yaml.safe_load_all(done.stdout)}


def read_chart(folder: Path) -> Deployment:
    recipe = read_recipe("Kubernetes")
    objects = list_chart_objects(*shlex.split(re.search("helm install (.*)", recipe)[1]))
    pod = objects["Deployment"]["spec"]["template"]["spec"]
    (app,), rights = pod["containers"], pod["containers"][0]["securityContext"]
    variables = {entry["name"]: entry["value"] for entry in app["env"] if "value" in entry}
    has_tls = "tls" in objects["Ingress"]["spec"] and "type" not in objects["Service"]["spec"]

    def starts_with(database_url: str) -> bool:
        commands = (container["command"] for container in pod.get("initContainers", ()))
        return not any(subprocess.call(command, env={"IC_DATABASE_URL": database_url}) for command in commands)

    return Deployment(
        IMAGE_VARIABLES | list_recipe_variables(recipe) | variables,
        restarts=pod.get("restartPolicy", "Always") == "Always",
        keeps_data=list(map(starts_with, ("postgresql://db/ic", "sqlite:////data/ic.db", ""))) == [True, False, False],
        is_confined=pod["securityContext"]["runAsNonRoot"]
        and rights["readOnlyRootFilesystem"]
        and rights["capabilities"]["drop"] == ["ALL"],
        is_private_or_encrypted=has_tls and bool(json.loads(variables["IC_TRUSTED_PROXIES"])),
        logs_secrets=app.get("tty", False),
        health_paths={probe["httpGet"]["path"] for name, probe in app.items() if name.endswith("Probe")},
    )


def read_cdk_stack(folder: Path) -> Deployment:
    stage = load_stage(PACKAGING / "stages.toml", "staging")
    templates = synthesise_templates(Blueprint(stage=stage, permissions=()), folder, folder)
    resources = [resource for template in templates.values() for resource in template["Resources"].values()]

    def find(kind: str) -> list[dict]:
        return [resource["Properties"] for resource in resources if resource["Type"] == f"AWS::{kind}"]

    (app,) = find("ECS::TaskDefinition")[0]["ContainerDefinitions"]
    variables = {entry["Name"]: entry["Value"] for entry in app["Environment"]}
    secrets = {entry["Name"]: GENERATED for entry in app["Secrets"]} | {"IC_ALERT_SECRETS": f'{{"a": "{GENERATED}"}}'}
    has_tls = all(
        listener["Protocol"] == "HTTPS" or listener["DefaultActions"][0]["Type"] == "redirect"
        for listener in find("ElasticLoadBalancingV2::Listener")
    )
    balancer = find("ElasticLoadBalancingV2::LoadBalancer")[0]["LoadBalancerAttributes"]
    return Deployment(
        IMAGE_VARIABLES | {name: value for name, value in variables.items() if isinstance(value, str)} | secrets,
        restarts=find("ECS::Service")[0]["DesiredCount"] > 0,
        keeps_data="postgresql://" in str(variables["IC_DATABASE_URL"])
        and find("RDS::DBCluster")[0]["DeletionProtection"],
        is_confined=IMAGE_IS_UNPRIVILEGED
        and app["ReadonlyRootFilesystem"]
        and app["LinuxParameters"]["Capabilities"]["Drop"] == ["ALL"],
        is_private_or_encrypted=has_tls and bool(json.loads(variables["IC_TRUSTED_PROXIES"])),
        logs_secrets=app.get("PseudoTerminal") or {"Key": "access_logs.s3.enabled", "Value": "false"} not in balancer,
        health_paths={group["HealthCheckPath"] for group in find("ElasticLoadBalancingV2::TargetGroup")},
    )
