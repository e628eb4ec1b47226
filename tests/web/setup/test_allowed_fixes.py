"""The table of allowed fixes says what the gate decides, and a change widens only the fix that was chosen."""

import asyncio
import random
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.access import Operator
from incident_commander.core.access.rights import Rights
from incident_commander.core.configuration.editor import SectionChange
from incident_commander.core.configuration.permission import SignInNotFresh
from incident_commander.core.entries import NotSaved
from incident_commander.core.files.toml import parse_toml
from incident_commander.core.fixes.plan import Action
from incident_commander.core.fixes.policy import FIX_LEVELS
from incident_commander.core.telemetry import Topology
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.platforms.aws import sources as aws_sources
from incident_commander.platforms.aws.actions.tagged.stored import AccountDiscovery, store_discovery
from incident_commander.platforms.hosts.client.ssh import SshTransport
from incident_commander.platforms.hosts.probe.suggesting.consent import FIX_DESCRIPTIONS
from incident_commander.platforms.kubernetes import fixable as cluster_fixes
from incident_commander.platforms.kubernetes import sources as cluster_sources
from incident_commander.web.setup.fresh_systems import add_policy_reset
from incident_commander.web.views.allowed_fixes import MAX_PAGE_ROWS, AllowedFixesView
from incident_commander.web.views.setup.fixes import build_fixes_step
from tests.platforms.kubernetes.client.test_redaction import state_of

from .allowing import (
    ALLOWED,
    STALE,
    allowing,
    fresh_admin,
    script_hosts,
    write_ecs_services,
    write_hosts,
    write_webhooks,
)

pytestmark = pytest.mark.usefixtures("long_computation")

DECISIONS = {"off": "deny", "ask": "needs_approval", "automatic": "allow"}
FREEZE = '[[freezes]]\nid = "sale"\nreason = "the sale"\nstart = 2000-01-01T00:00:00Z\nend = 2999-01-01T00:00:00Z\n'


def write_policy(*rules, more=""):
    written = (f'[[rules]]\nid = "rule {number}"\n{rule}\n' for number, rule in enumerate(rules, 1))
    return f'name = "shop"\n{"".join(written)}{more}'


def rule(decision, more="", actions='["restart", "scale_out"]'):
    return f'decision = "{decision}"\nactions = {actions}\n{more}'


def other_hours():
    """Return a condition that holds neither today nor tomorrow."""
    return f'hours = "{datetime.now(UTC) + timedelta(days=3):%a} 09:00-10:00 UTC"'


def labels(cell):
    return [blocker.label for blocker in cell.blockers]


@pytest.fixture
async def site(tmp_path, monkeypatch):
    script_hosts(monkeypatch)
    async with allowing(tmp_path) as started:
        yield started


async def trust(site, action="scale_out"):
    await site.operations.trust.put(action, "live", "auto", "Ada", "it has always worked")


async def test_columns_that_the_hosts_refuse_are_folded_away_unless_a_fix_in_them_is_on(site):
    await site.save(hosts=write_hosts("web-1"))
    view = await site.view()
    assert [group.columns for group in view.groups] == [("Restart", "Restore a file")]
    assert "Restore a release" in view.refused_groups[0].columns
    folded = [cell for group in view.refused_groups for row in group.rows for cell in row.cells]
    assert {cell.caption for cell in folded} == {"Host refuses"}
    assert {cell.id for cell in folded} <= {dialog.id for dialog in view.dialogs}

    await site.set("nginx", "restore_release", "ask")
    assert "Restore a release" in (await site.view()).groups[0].columns


async def test_the_host_asks_root_about_a_release_in_the_words_of_the_table():
    assert FIX_DESCRIPTIONS["restore_release"] == load_catalogue()["restore_release"].word


async def test_a_newcomer_turns_on_all_that_a_host_allows_in_one_change(site):
    await site.save(hosts=write_hosts("web-1"))
    assert {fix.cell.level for fix in (await site.cells()).values()} == {"off"}
    with pytest.raises(SignInNotFresh):
        await site.set(None, "", "ask", who=STALE)
    before = await site.list_changes()

    assert (await site.set(None, "", "ask")).startswith("3 fixes are set to Ask me. The others are unchanged")
    assert (await site.list_changes())[len(before) :] == [
        "set these fixes to Ask me: restart and restore a file for appd (host web-1), restart for nginx (host web-1)"
    ]
    assert (await site.read_section("policy"))["fixes"] == {
        "host web-1": {"appd": {"restart": "ask", "restore_file": "ask"}, "nginx": {"restart": "ask"}}
    }
    cell = await site.cell("appd", "restart")
    assert (cell.level, cell.blockers, await site.is_dry_run("appd", "restart")) == ("ask", (), False)
    assert cell.why_not == {"automatic": "This fix cannot be undone, so a person must always approve it."}
    (refusal,) = (await site.cell("nginx", "restore_file")).blockers
    assert refusal.sentence.endswith(
        "Add restore_file to `allow` under [service nginx] in /etc/incident-commander/probe.ini on web-1."
    )
    assert (await site.view()).groups[0].rows[0].cells[0].caption == "No approver"

    await site.set(None, "", "off", who=STALE)
    assert await site.read_section("policy") == {"name": "default"}


async def test_the_step_says_beforehand_which_fix_a_drill_needs(site):
    await site.save(hosts=write_hosts("web-1"))
    await site.set("appd", "restore_file", "ask")
    assert "a drill cannot rehearse it. On a host, it needs Restart" in (await build_fixes_step(site.operations)).status
    await site.set("appd", "restart", "ask")
    assert (await build_fixes_step(site.operations)).status == "A fix is allowed. Run the drill to test it."


async def test_a_host_that_allows_nothing_yet_is_told_to_run_suggest(site):
    await site.save(hosts=write_hosts("web-1"))
    refusals = {
        key[2]: fix.cell.blockers[0].sentence for key, fix in (await site.cells()).items() if fix.target.is_machine
    }
    assert "Run `sudo /usr/local/bin/incident-commander-probe suggest` on web-1" in refusals["truncate_file"]
    assert "suggest" not in refusals["stop_process"]


async def test_a_host_whose_first_request_was_cancelled_is_asked_again(tmp_path, monkeypatch):
    async def hang(*_):
        began.set()
        await asyncio.Event().wait()

    began = asyncio.Event()
    script_hosts(monkeypatch)
    async with allowing(tmp_path) as site:
        monkeypatch.setattr(site.table.inventory, "update", AsyncMock())
        await site.save(hosts=write_hosts("web-1"))
        with monkeypatch.context() as patches:
            patches.setattr(SshTransport, "exchange", hang)
            first = asyncio.create_task(site.environment.hosts.refresh())
            await began.wait()
            first.cancel()
        ((_, state, _),) = await site.environment.hosts.survey(Topology(), [], anew=False)
        assert [service.name for service in state.report.services] == ["appd", "nginx"]


async def test_another_host_with_the_same_service_inherits_nothing(site):
    await site.save(hosts=write_hosts("web-1", "web-2"))
    await site.set("nginx", "restart", "ask", system="web-1")
    cells = await site.cells()
    assert (await site.decide(cells["host web-2", "nginx", "restart"])).decision == "deny"
    assert await site.is_dry_run("nginx", "restart", "web-2")
    rows = (await site.view(search="nginx")).groups[0].rows
    assert [row.namesake for row in rows] == ["same name in host web-2", "same name in host web-1"]


async def test_turning_one_fix_on_makes_no_other_dry_run_real(site):
    await site.save(resources=write_ecs_services("cart", "search"), policy=write_policy(rule("needs_approval")))
    assert labels(await site.cell("cart", "restart")) == ["Dry run"]
    await site.set("cart", "restart", "ask")
    assert (await site.is_dry_run("cart", "restart"), await site.is_dry_run("search", "restart")) == (False, True)
    assert labels(await site.cell("search", "restart")) == ["Dry run"]

    await site.set("cart", "change_resource", "ask")
    first, second = (await site.read_section("resources"))["resources"]
    assert "change_resource" in first["actions"]
    assert "actions" not in second


async def test_a_level_keeps_the_hours_approvers_denials_and_freezes_of_the_policy(site):
    rules = (
        rule("allow", f'services = ["cart"]\n{other_hours()}'),
        rule("needs_approval", 'services = ["search"]\napprovers = ["Ben"]'),
        rule("deny", 'services = ["pay*"]'),
    )
    await site.save(resources=write_ecs_services("cart", "search", "payments"), policy=write_policy(*rules))
    written = await site.read_section("policy")
    await site.set(None, "", "off")
    await site.set(None, "", "ask")
    cells = await site.cells()
    cart, search, payments = (
        cells["AWS 111122223333 eu-west-1", name, "restart"] for name in ("cart", "search", "payments")
    )
    assert (cart.cell.level, labels(cart.cell), (await site.decide(cart)).decision) == ("ask", ["Not now"], "deny")
    assert "09:00-10:00 UTC" in cart.cell.notes[0]
    assert (await site.decide(search)).approvers == ("Ben",)
    assert (payments.cell.level, labels(payments.cell)) == ("off", ["Denied"])
    with pytest.raises(NotSaved, match="The rule 'rule 3' in the policy 'shop' forbids this action"):
        await site.set("payments", "restart", "ask")
    assert (await site.read_section("policy"))["rules"] == written["rules"]

    await site.save(policy=write_policy(*rules, more=FREEZE))
    await site.operations.trust.throw_kill_switch(True, "Ben", "an audit")
    assert labels(await site.cell("search", "restart")) == ["Kill switch", "Frozen"]


async def test_automatic_needs_trust_and_applies_to_one_service(site):
    await site.save(resources=write_ecs_services("cart", "search"))
    await site.set(None, "", "ask")
    with pytest.raises(NotSaved, match="can be automatic after 5 approved runs that worked"):
        await site.set("cart", "scale_out", "automatic")
    await trust(site)
    await site.set("cart", "scale_out", "automatic")
    assert [key[1:] for key, fix in (await site.cells()).items() if fix.cell.level == "automatic"] == [
        ("cart", "scale_out")
    ]
    await site.set("cart", "scale_out", "ask", who=STALE)
    assert (await site.cell("cart", "scale_out")).level == "ask"


async def test_two_admins_lose_nothing_and_lowering_never_raises(site, monkeypatch):
    await site.save(resources=write_ecs_services("cart", "search"))
    await trust(site)
    await asyncio.gather(
        site.set("cart", "scale_out", "automatic"), site.set("search", "restart", "ask", fresh_admin("Ben"))
    )
    assert [(await site.cell(*key)).level for key in (("cart", "scale_out"), ("search", "restart"))] == [
        "automatic",
        "ask",
    ]

    seen = await site.table.read_situation()
    await site.set("cart", "scale_out", "off")
    monkeypatch.setattr(site.table, "read_situation", lambda: asyncio.sleep(0, seen))
    with pytest.raises(NotSaved, match="another admin has just changed this fix"):
        await site.set("cart", "scale_out", "ask", who=STALE)


async def test_files_are_never_widened(tmp_path):
    resources, policy = tmp_path / "resources.toml", tmp_path / "policy.toml"
    resources.write_text(write_webhooks("cart"))
    policy.write_text(write_policy(rule("allow")))
    async with allowing(tmp_path, resources_file=resources) as site:
        await site.refresh()
        await site.set("cart", "restart", "ask")
        no_key, dry_run = (await site.cell("cart", "restart")).blockers
        assert no_key.sentence.endswith("Add 'ops' to IC_RUNBOOK_SECRETS.")
        assert dry_run.sentence.endswith("Add restart to `live` in IC_RESOURCES_FILE.")
        assert await site.read_section("resources") == {}
    async with allowing(tmp_path, resources_file=resources, policy_file=policy) as site:
        await site.refresh()
        view = await site.view()
        assert not view.can_edit
        assert "IC_POLICY_FILE" in view.locked
        with pytest.raises(NotSaved, match="IC_POLICY_FILE"):
            await site.set("cart", "restart", "off")


async def test_a_page_is_bounded_and_a_role_sees_only_its_services(site):
    await site.save(resources=write_ecs_services(*(f"service-{number:02}" for number in range(45))))
    first, last = await site.view(), await site.view(page=9)
    assert (len(first.groups[0].rows), first.has_next_page) == (MAX_PAGE_ROWS, True)
    assert (last.position, last.has_next_page) == ("41 to 45 of 45", False)
    assert (await site.view(search="SERVICE-1")).matching == 10
    own = await site.view(Operator("Eve", "", Rights.of(["approver:service-07"], {})))
    assert ([row.service for row in own.groups[0].rows], own.total, own.can_edit) == (["service-07"], 1, False)
    assert await site.view(Operator("", "", Rights.of(["viewer"], {}))) == AllowedFixesView()


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.full) for seed in range(1, 8))])
async def test_after_any_edits_each_cell_is_the_gates_decision_and_no_other_has_changed(site, seed):
    chance, services = random.Random(seed), ("cart", "ca*", "c[a]r?", "search")

    def draw_rule():
        names = chance.choice(("", 'services = ["ca*"]', 'services = ["search", "appd"]', 'kinds = ["api"]'))
        condition = chance.choice(("", "", other_hours(), 'verdicts = ["likely"]', 'approvers = ["Ben"]'))
        actions = chance.sample(["restart", "scale_out", "rollback", "restore_file"], 2)
        return rule(chance.choice(("allow", "allow", "needs_approval", "deny")), f"{names}\n{condition}", str(actions))

    policy = write_policy(*(draw_rule() for _ in range(chance.randrange(1, 5))))
    await site.save(hosts=write_hosts("web-1"), resources=write_ecs_services(*services), policy=policy)
    await trust(site)
    cells = await site.cells()
    # These name a setting of one resource, which an example does not have.
    keys = [key for key in cells if key[2] not in ("restore_setting", "change_resource")]
    for _ in range(8 if seed else 3):
        key = chance.choice([key for key in keys if key[2] in ("restart", "scale_out", "rollback")])
        level = chance.choice([level for level in FIX_LEVELS if level not in cells[key].cell.why_not])
        await site.set(key[1], key[2], level, system=key[0])
        before, cells = cells, await site.cells()
        assert cells[key].cell.level == level
        assert {other for other in cells if cells[other].cell != before[other].cell} <= {key}
        for fix in map(cells.get, keys):
            decision = (await site.decide(fix)).decision
            assert decision == fix.cell.decided.decision
            is_held = {"Not now", "Asks for now", "Blocked for now"}.intersection(labels(fix.cell))
            assert (decision != DECISIONS[fix.cell.level]) == bool(is_held)


async def test_a_host_that_is_connected_inherits_neither_a_wildcard_nor_the_fixes_of_a_former_namesake(site):
    async def replace_hosts(*names):
        def edit(document):
            document["hosts"] = parse_toml(write_hosts(*names))["hosts"]

        await site.operations.setup.sections.save(
            fresh_admin(), add_policy_reset(SectionChange("connected", {"hosts": edit}))
        )
        await site.refresh()
        return [(await site.cell("nginx", "restart", name)).level for name in names]

    await site.save(hosts=f'live = ["restart"]\n{write_hosts("web-1")}', policy=write_policy(rule("needs_approval")))
    assert await replace_hosts("web-1", "web-2") == ["ask", "off"]
    await site.set("nginx", "restart", "ask", system="web-2")
    assert await replace_hosts("web-1", "web-2") == ["ask", "ask"]
    await replace_hosts("web-1")
    assert set(await site.read_section("policy")) == {"name", "rules"}
    assert await replace_hosts("web-1", "web-2") == ["ask", "off"]


async def test_a_discovered_resource_is_off_under_a_wildcard_until_it_is_turned_on(site, monkeypatch):
    monkeypatch.setattr(aws_sources, "add_configured_accounts", lambda sources, _: sources)  # AWS is not read.
    policy = write_policy(rule("needs_approval", 'approvers = ["Ben"]'))
    await site.save(resources=write_ecs_services().replace("read = false", 'tag = "fix=yes"'), policy=policy)
    assert not site.environment.accounts
    account = site.environment.listing.resources.accounts["shop"]
    entry = {"service": "cart", "type": "ecs_service", "cluster": "prod", "name": "cart", "max_count": 9}
    resource = {"entry": entry, "tagged": {"arn": "arn:aws:ecs:eu-west-1:111122223333:service/prod/cart"}}
    async with site.commander.database.write() as unit:
        await store_discovery(unit, account, AccountDiscovery(tag=account.tag, resources=[resource]), datetime.now(UTC))
    await site.refresh()
    key = "AWS 111122223333 eu-west-1", "cart", "restart"
    fix = (await site.cells())[key]
    assert (fix.cell.level, (await site.decide(fix)).decision) == ("off", "deny")
    assert await site.environment.explain_not_live(Action(name="restart", target="cart")) == (
        "Turn on restart for cart under Allowed fixes."
    )
    await site.set("cart", "restart", "ask")
    decided = await site.decide(fix)
    assert (decided.decision, decided.approvers, await site.is_dry_run("cart", "restart")) == (
        "needs_approval",
        ("Ben",),
        False,
    )


@pytest.fixture
def cluster_without_cordon(monkeypatch):
    def deployment(namespace, name):
        spec = {"replicas": 1, "selector": {"matchLabels": {"app": name}}, "template": {"spec": {"containers": []}}}
        return {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"namespace": namespace, "name": name},
            "spec": spec,
        }

    async def explain_denied_action(name, cluster, catalogue, action, namespace):
        return "RBAC does not allow it." if action == "cordon" else ""

    state = replace(
        state_of(deployment("shop", "cart"), deployment("shop", "search"), deployment("bank", "ledger")), name="prod"
    )
    cluster = SimpleNamespace(cluster=AsyncMock(return_value=(state,)))
    monkeypatch.setattr(
        cluster_sources, "add_kubernetes_sources", lambda sources, _: replace(sources, clusters=(cluster,))
    )
    monkeypatch.setattr(cluster_fixes, "explain_denied_action", explain_denied_action)
    return '[clusters.prod]\nserver = "https://127.0.0.1:9"\ntoken = "made-up"\n'


async def test_a_batch_skips_what_rbac_refuses_in_a_cluster_that_was_read_only(cluster_without_cordon, site):
    await site.save(clusters=cluster_without_cordon)
    await site.table.inventory.check_permissions(site.rows())
    change = SectionChange(
        "allowed fixes", {"clusters": lambda saved: saved["clusters"]["prod"].update(act_in=["shop"])}
    )
    await site.operations.setup.sections.save(fresh_admin(), change)
    await site.operations.setup.connections.reload()
    await site.table.inventory.update(wait_seconds=60)
    assert "RBAC does not allow it." in await site.set("cart", "", "ask")
    assert "cordon" not in (await site.read_section("clusters"))["clusters"]["prod"]["actions"]


async def test_a_workload_gets_its_action_and_a_cell_names_rbac_and_the_namespace(cluster_without_cordon, site):
    await site.save(clusters=f'{cluster_without_cordon}act_in = ["shop"]\n')
    assert site.table.inventory.list_problems() == []
    await site.set("cart", "raise_memory", "ask")
    saved = (await site.read_section("clusters"))["clusters"]["prod"]
    assert (saved["actions"][-1], saved["live"], saved["live_only_for"]) == (
        "raise_memory",
        ["raise_memory"],
        {"raise_memory": ["cart"]},
    )
    cells = await site.cells()
    decided = [await site.decide(cells["cluster prod", name, "raise_memory"]) for name in ("cart", "search")]
    assert [authorisation.decision for authorisation in decided] == ["needs_approval", "deny"]
    await site.table.inventory.check_permissions(site.rows())
    assert (labels(await site.cell("cart", "cordon")), labels(await site.cell("ledger", "restart"))) == (
        ["RBAC refuses"],
        ["Read-only"],
    )


async def test_a_written_fix_is_listed_only_with_roots_consent_and_no_batch_turns_it_on(tmp_path, monkeypatch):
    monkeypatch.setitem(ALLOWED, "appd", ["restart", "apply_patch", "run_command"])
    script_hosts(monkeypatch)
    async with allowing(tmp_path) as site:
        await site.save(hosts=write_hosts("web-1"))
        await site.set(None, "", "ask")
        await site.set("appd", "", "ask")
        levels = {key[1:]: fix.cell.level for key, fix in (await site.cells()).items()}
        assert [levels["appd", name] for name in ("restart", "apply_patch", "run_command")] == ["ask", "off", "off"]
        assert ("nginx", "run_command") not in levels

        await site.set("appd", "apply_patch", "ask")
        cell = await site.cell("appd", "apply_patch")
        assert (cell.level, list(cell.why_not)) == ("ask", ["automatic"])
        assert (await site.cell("appd", "run_command")).level == "off"
