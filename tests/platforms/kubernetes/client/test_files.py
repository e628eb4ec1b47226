"""The clusters file and kubeconfigs as people write them, and what `doctor` makes of them."""

from pathlib import Path
from typing import get_args

import pytest
import yaml
from typer.testing import CliRunner

from incident_commander.core.aws.permission import Where
from incident_commander.core.fixes.action_names import ClusterActionName
from incident_commander.core.settings import Settings
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.platforms.kubernetes.client.clusters_file import (
    ClustersError,
    ClusterSettings,
    load_clusters,
)
from incident_commander.platforms.kubernetes.client.errors import KubeError
from incident_commander.platforms.kubernetes.fixes import KubernetesFixes
from incident_commander.server.cli import build_command_line
from incident_commander.server.cli.checks.permissions import build_identity_statements
from tests.setup.test_docs import shown

EXAMPLE, _ = shown("integrations/kubernetes.md", "toml")
KUBECONFIG = """current-context: a
contexts: [{name: a, context: {cluster: a, user: a}}]
clusters: [{name: a, cluster: {server: "https://127.0.0.1:1"}}]
users: [{name: a, user: {token: hunter2}}]
"""


def written(folder: Path, text: str = EXAMPLE, encoding: str = "utf-8") -> Path:
    (folder / "file").write_text(text, encoding, newline="\r\n")
    return folder / "file"


async def configured(path: Path):
    from incident_commander.platforms.kubernetes.client.credentials import load_cluster_connection

    return await load_cluster_connection(ClusterSettings(kubeconfig=path))


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
async def test_both_files_are_read_as_windows_saves_them(tmp_path: Path, encoding: str) -> None:
    staging = load_clusters(written(tmp_path, encoding=encoding))["staging"]
    assert staging.kubeconfig == tmp_path / "staging.kubeconfig"
    assert staging.service("shop", "checkout") == "checkout-staging"
    assert (await configured(written(tmp_path, KUBECONFIG, encoding))).api_key == {"BearerToken": "Bearer hunter2"}


@pytest.mark.parametrize(
    ("was", "becomes", "says"),
    [
        ("act_in", "actin", r"file:5: .*do you mean 'act_in'"),
        ('act_in = ["shop"]', 'act_in = ["bank"]', "'bank', which is not in namespaces"),
        ('act_in = ["shop"]', "", "no effect without act_in"),
        ('live = ["rollback"]', 'live = ["cordon"]', "which is not in actions"),
        ('live = ["rollback"]', 'live = ["delete"]', "should be 'rollback'"),
        ('context = "staging"', 'act_in = ["shop"]', "set context"),
        ('context = "staging"', "in_cluster = true", "exactly one of"),
        ("[clusters.prod]", "[clusters.prod", "is not TOML"),
    ],
)
def test_a_mistake_in_the_clusters_file_is_named(tmp_path: Path, was: str, becomes: str, says: str) -> None:
    with pytest.raises(ClustersError, match=says):
        load_clusters(written(tmp_path, EXAMPLE.replace(was, becomes)))


@pytest.mark.parametrize(
    ("was", "becomes", "says"),
    [
        ("hunter2}", "hunter2]", "not YAML in line 4"),
        ("server", "sever", "no server"),
        ("context: a", "context: b", "no context named 'b' among: a"),
    ],
)
async def test_a_mistake_in_a_kubeconfig_is_named_without_its_token(tmp_path: Path, was, becomes, says) -> None:
    with pytest.raises(KubeError, match=says) as raised:
        await configured(written(tmp_path, KUBECONFIG.replace(was, becomes)))
    assert "hunter2" not in str(raised.value)


def test_a_missing_client_names_the_extra(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr("incident_commander.platforms.kubernetes.client.clusters_file.find_spec", lambda _: None)
    with pytest.raises(ClustersError, match=r"install incident-commander\[kubernetes\]"):
        load_clusters(written(tmp_path))


def test_doctor_prints_a_role_that_patches_only_where_the_file_allows_it(tmp_path: Path) -> None:
    def printed(*arguments: str, **env: str) -> str:
        return (
            CliRunner().invoke(build_command_line(["doctor"]), ["doctor", "--kubernetes", *arguments], env=env).output
        )

    def writing(text: str) -> set[tuple[str, str]]:
        rules = [(each["metadata"], rule) for each in yaml.safe_load_all(text) for rule in each.get("rules", ())]
        assert rules
        return {
            (of.get("namespace"), verb) for of, rule in rules for verb in {*rule["verbs"]} - {"get", "list", "watch"}
        }

    file = {"IC_KUBERNETES_FILE": str(written(tmp_path))}
    assert writing(printed()) == writing(printed("--cluster", "staging", **file)) == set()
    assert writing(printed("--cluster", "prod", **file)) == {("shop", "patch")}
    assert "prod, staging" in printed(**file)


def test_the_iam_policy_allows_finding_the_eks_cluster(tmp_path: Path) -> None:
    (statement,) = build_identity_statements(
        Settings(kubernetes_file=written(tmp_path)), Where(region="*", account="*")
    )
    assert statement.actions == ("eks:DescribeCluster",)
    assert statement.resources == ("arn:aws:eks:eu-west-1:111122223333:cluster/shop-prod",)


def test_the_catalogue_the_file_and_the_executor_name_the_same_actions() -> None:
    patching = {name for name, spec in load_catalogue().actions.items() if spec.patches}
    assert patching == set(KubernetesFixes().list_actions()) == set(get_args(ClusterActionName))
