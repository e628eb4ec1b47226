"""`diagnose` checks a cluster dump without an alert. Live clusters are in tests/loopback/kubernetes."""

import json

import pytest
from typer.testing import CliRunner

from incident_commander.server.cli import build_command_line
from tests.platforms.kubernetes.defects.shop import Shop


def diagnose(*arguments):
    return CliRunner().invoke(build_command_line(["diagnose"]), ["diagnose", *map(str, arguments)])


def dumped(shop, path):
    shop.event("Pod", "web", "Unhealthy", "Readiness probe failed", minutes=50)
    path.write_text(json.dumps({"kind": "List", "items": shop.items}))
    return path


def test_each_defect_is_printed_with_its_fix_and_command_and_no_control_character(tmp_path):
    shop = Shop()
    shop.get("Service", "cart")["spec"]["selector"] = {"app": "carts\x1b[2J\u202e"}
    shop.get("Service", "cart")["metadata"]["name"] = "cart\x1b[2J\x9b"
    file = dumped(shop, tmp_path / "kubernetes.json")

    text, of_folder = diagnose(file), diagnose(tmp_path, "--json", "--exit-code")

    assert (text.exit_code, of_folder.exit_code) == (0, 1)
    assert all(each in text.stdout for each in ("1. ", "selects app=carts", "Fix:     ", "Command: kubectl -n shop"))
    assert all(line.isprintable() for line in (text.stdout + of_folder.stdout).split("\n"))
    report = json.loads(of_folder.stdout)
    assert "routing_misconfiguration" in [each["fault"] for each in report["defects"]]
    assert report["clusters"][0]["objects"]["Pod"] == 3


def test_no_defects_is_said_only_of_what_was_read(tmp_path):
    shop = Shop()
    shop.app("mail", namespace="other")
    shop.crash("mail")
    file = dumped(shop, tmp_path / "dump.txt")

    healthy, misspelt = (diagnose(file, "--exit-code", "-n", name) for name in ("shop", "shpo"))

    assert (diagnose(file, "--exit-code").exit_code, healthy.exit_code, misspelt.exit_code) == (1, 0, 3)
    assert healthy.stdout.startswith("No defects were found in the objects that were read.")
    assert "Pod (3)" in " ".join(healthy.stdout.split())
    assert "the check is incomplete" in misspelt.stdout
    assert "no objects were found in the namespace shpo" in misspelt.stdout


def test_a_workload_that_is_not_ready_is_named_even_without_a_defect(tmp_path):
    shop = Shop()
    shop.waiting("cart", "ContainerCreating", minutes=0.1)
    shop.get("Deployment", "cart")["status"]["readyReplicas"] = 0

    report = json.loads(diagnose(dumped(shop, tmp_path / "dump.json"), "--json").stdout)

    assert (report["defects"], report["not_ready"]) == ([], ["Deployment shop/cart has 0 of 1 replica ready."])


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("", "Give exactly one of"),
        ("--cluster prod --kubeconfig absent", "Give exactly one of"),
        ("--cluster prod --context test", "--context requires --kubeconfig"),
        ("--cluster other", "There is no cluster 'other' in clusters.toml. Choose from prod."),
        ("--cluster prod -n ../secrets", "'../secrets' is not a valid namespace name"),
        (". --exit-code", "apply to a cluster or a dump"),
    ],
)
def test_a_mistake_exits_with_2_and_says_what_to_do(tmp_path, monkeypatch, arguments, message):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("IC_KUBERNETES_FILE", "clusters.toml")
    (tmp_path / "clusters.toml").write_text('[clusters.prod]\nkubeconfig = "absent"\n')

    done = diagnose(*arguments.split())

    assert (done.exit_code, done.stdout) == (2, "")
    assert message in done.stderr
