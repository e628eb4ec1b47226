"""`diagnose` finds the same defects in a live cluster and in each form of dump that kubectl prints of it."""

import asyncio
import json

import pytest

from tests.core.store.databases import sqlite_home
from tests.incidents.serving import commander, handed_over, post
from tests.server.cli.test_diagnose_cluster import diagnose
from tests.server.cli.test_mistakes import run

from .team import SECRET, Team, until


def defects(*arguments):
    done = diagnose(*arguments, "--json")
    assert (done.exit_code, SECRET in done.stdout) == (0, False), done.output
    return sorted((each["object"], each["fault"], each["command"]) for each in json.loads(done.stdout)["defects"])


def test_a_live_cluster_is_checked_without_an_alert(team: Team, monkeypatch):
    team.deploy()
    team.release()
    monkeypatch.setenv("IC_KUBERNETES_FILE", str(team.file()))

    done = diagnose("--cluster", "prod", "--exit-code")

    assert done.exit_code == 1, done.output
    assert f"Command: kubectl -n {team.namespace} rollout undo deployment/checkout --to-revision=1\n" in done.stdout
    assert "its last output was" in " ".join(done.stdout.split())
    assert "Missing data" not in done.stdout
    assert SECRET not in done.stdout


def test_a_cluster_that_cannot_be_read_is_not_called_healthy(stranger: Team):
    done = diagnose("--kubeconfig", stranger.kubeconfig)

    assert (done.exit_code, done.stdout) == (2, "")
    assert done.stderr.startswith("the cluster cannot be read: ")


@pytest.mark.full
def test_every_dump_gives_the_defects_of_the_live_cluster(team: Team, tmp_path):
    team.deploy()
    team.deploy(name="cart")
    team.create("services", "cart", selector={"app": "carts"}, ports=[{"port": 80}])
    team.release()
    own = ("-n", team.namespace)
    until(lambda: team.get("events", "")["items"], "events")

    live = defects("--kubeconfig", team.kubeconfig, "--context", "test", *own)

    assert {f"Deployment {team.namespace}/checkout", f"Service {team.namespace}/cart"} <= {each[0] for each in live}
    for form in ("json", "yaml"):
        dump = ("cluster-info", "dump", "--namespaces", team.namespace, "-o", form)
        for command in (("get", "all,nodes,events.events.k8s.io", *own, "-o", form), dump):
            (tmp_path / "dump").write_text(team.plane.kubectl(*command))
            assert defects(tmp_path / "dump") == live, command
        team.plane.kubectl(*dump, "--output-directory", str(tmp_path / form))
        assert defects(tmp_path / form) == live


@pytest.mark.full
async def test_an_exported_incident_has_the_cluster_and_gives_the_same_defect(team: Team, tmp_path):
    team.deploy()
    team.release()
    home, file = sqlite_home(tmp_path), team.file(act_in=[], live=[])
    async with commander(home, kubernetes_file=file) as serving:
        (key,) = await post(serving, {"alertname": "HighErrorRate", "service": "checkout", "severity": "critical"})
        record = await handed_over(serving, key)
    settings = {"IC_DATA_DIR": str(home.key.parent), "IC_DATABASE_URL": home.url, "IC_KUBERNETES_FILE": str(file)}

    done = await asyncio.to_thread(run, tmp_path, "incident", "export", key, "case", **settings)

    assert "The objects of cluster prod are as of" in done.stdout, done.stderr
    assert not [path for path in (tmp_path / "case").rglob("*.*") if SECRET in path.read_text()]
    again = json.loads(diagnose(tmp_path / "case/data", "--json").stdout)["hypotheses"][0]["defect"]
    live = record.diagnosis.hypotheses[0].defect
    assert (again["object"], again["command"], again["rollout"]) == (live.object, live.command, live.rollout)
