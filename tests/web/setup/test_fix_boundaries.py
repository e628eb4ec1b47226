"""A level applies only to the system that it was chosen for."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.aws.sdk import AwsAccount
from incident_commander.core.configuration.editor import SectionChange
from incident_commander.core.fixes.manual import Order
from incident_commander.core.ports import ActionFailed
from incident_commander.fixes.policy.gate import Unauthorised
from incident_commander.platforms.aws.connecting.sections import replace_instances
from incident_commander.platforms.hosts.client.client import ListedHost, ProbeClient
from incident_commander.platforms.hosts.client.ec2 import Ec2Hosts
from incident_commander.platforms.kubernetes import sources as cluster_sources
from incident_commander.platforms.kubernetes.client.client import Kube
from incident_commander.platforms.kubernetes.client.errors import KubeError
from incident_commander.web.setup.fresh_systems import add_policy_reset
from tests.fixes import sites

from .allowing import allowing, fresh_admin, script_hosts

STAGING, PRODUCTION = "111122223333", "444455556666"


@pytest.fixture
def probe(monkeypatch):
    return script_hosts(monkeypatch)


@pytest.fixture
async def site(tmp_path, probe):
    async with allowing(tmp_path) as started:
        yield started


async def test_the_instances_of_another_account_region_or_tag_inherit_nothing(site, probe, monkeypatch):
    async def list_instances(fleet):
        account = fleet._selection.account
        name, known = f"i-{account.id}-{account.region}", {"account": account.id, "region": account.region}
        return (ListedHost(name, ProbeClient(probe), can_act=True, live=fleet._live, **known),)

    async def connect(number, region, tag="fix=yes"):
        account = AwsAccount(id=number, region=region, tag=tag, role=f"arn:aws:iam::{number}:role/reading")
        edits = {"hosts": lambda section: replace_instances(section, account, are_wanted=True)}
        await site.operations.setup.sections.save(fresh_admin(), add_policy_reset(SectionChange("connected", edits)))
        await site.refresh()
        fixes = [fix for key, fix in (await site.cells()).items() if key[1:] == ("nginx", "restart")]
        return [(await site.decide(fix)).decision for fix in fixes]

    monkeypatch.setattr(Ec2Hosts, "hosts", list_instances)
    assert await connect(STAGING, "eu-west-1") == ["deny"]
    await site.set("nginx", "restart", "ask")
    assert "instances that get the tag later" in (await site.cell("nginx", "restart")).notes[0]
    assert await connect(STAGING, "us-east-1") == ["needs_approval", "deny"]
    assert await connect(PRODUCTION, "eu-west-1") == ["needs_approval", "deny", "deny"]
    assert await connect(STAGING, "eu-west-1", "team=all") == ["deny", "deny", "deny"]


async def test_a_workload_does_not_get_the_level_of_its_name_in_another_cluster(site, monkeypatch):
    async def list_workloads(kube, kind, resource, namespace, **query):
        if home is None:
            raise KubeError("the cluster does not answer", "check the network")
        listed = [SimpleNamespace(metadata=SimpleNamespace(namespace="shop", name=sites.ORDERS))]
        return SimpleNamespace(items=listed if kube.name == home and "deployments" in resource else [])

    monkeypatch.setattr(cluster_sources, "add_kubernetes_sources", lambda sources, _: sources)
    monkeypatch.setattr(Kube, "fetch_list", list_workloads)
    keys = 'server = "https://127.0.0.1:9"\ntoken = "made-up"\nact_in = ["shop"]\nlive = ["restart"]\n'
    await site.save(
        clusters=f"[clusters.staging]\n{keys}[clusters.prod]\n{keys}",
        policy='name = "shop"\nfixes."cluster staging".orders.restart = "ask"',
    )
    executor, gate = AsyncMock(), site.commander.stages.gate
    environment = replace(site.environment, executor=executor)
    incident, now = sites.incident(), datetime.now(UTC)
    times = {"given_at": now, "expires_at": now + timedelta(hours=1)}
    order = Order(incident_id=incident.id, plan=sites.RESTART, round=1, by="Ada", reason="Try it.", **times)
    monkeypatch.setattr("incident_commander.fixes.policy.gate._check_issued", AsyncMock())
    async with site.commander.database.write() as unit:
        await unit.incidents.add(incident)
    home = "staging"
    assert (await gate.decide(incident, sites.RESTART, environment, ordered=True)).decision == "needs_approval"
    home = "prod"
    with pytest.raises(Unauthorised, match=r"this fix is Off for orders \(cluster prod\)"):
        await gate.execute(sites.RESTART, order, incident, environment, "key")
    home = None
    with pytest.raises(ActionFailed, match="nothing was changed: the cluster does not answer"):
        await gate.execute(sites.RESTART, order, incident, environment, "key")
    executor.execute.assert_not_called()
